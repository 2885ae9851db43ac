-- skip: thread valgrind (a real node)
-- The hour after a mistake: finding its victims, bringing them back, and seeing what a whole restore would run.
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local uv = require "luv"

local MS = gateway.MS
local APP = [[
local actor = require "phub.actor"
local process = require "phub.process"
local DAY = 86400000
for _, name in ipairs { "user", "users" } do
  local User = actor(name, { rows = { notes = {} }, history = 5, created_by = { "set" },
    public = { set = "plan: string", get = "", note = "", remind = "", tick = "", close = "", erase = "", work = "" } })
  function User:set(plan) self.plan = plan end
  function User:get() return self.plan end
  function User:note() actor.rows "notes":append "note" end
  function User:remind() actor.after(DAY, "get") end
  function User:tick() actor.every(200, "get") end
  function User:close() actor.delete() end
  function User:erase() actor.delete { erase = true } end
  function User:work()
    actor.task "drip"
    actor.every(DAY, "note")
    actor.after(DAY, "remind")
    actor.after(0, "pay")
    actor.after(1, "set", "a")
    actor.after(1, "set", "b")
  end
  function User:pay()
    actor.step("charge", function() return true end)
    error "a bug"
  end
  function User.tasks.drip() actor.map("mail", { 1, 2, 3 }, { limit = 1 }) end
  function User.tasks.mail() process.sleep(DAY) end
end
]]

describe("after a mistake", function()
  local dir, archive, node, keys

  local function pipe(input, code, ...)
    local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } })
    process:write(input)
    process:close_stdin()
    assert.equal(code, process:wait(MS).code, process.out .. process.errors)
    return process.out, process.errors
  end

  local function phub(...) return (pipe("", 0, ...)) end
  local function said(...) return (select(2, pipe("", ...))) end
  local function take() return dkjson.decode(phub("backup", "--archive", archive, "--json")).time end

  local function call(name, method, plan)
    keys = keys + 1
    local path = ("/%s/%s"):format(name:find "/" and name or "user/" .. name, method)
    local status, result = node:post(path, plan and { plan = plan }, { ["Idempotency-Key"] = "key-" .. keys })
    return status == 200 and result or result.error.reason
  end

  local function create(...)
    for _, name in ipairs { ... } do assert.is_true(call(name, "set", "paid")) end
  end

  before_each(function()
    dir, keys = folders.new(), 0
    archive = dir .. "/archive"
    folders.write(dir .. "/app.lua", APP)
    node = gateway.serve(dir .. "/app.lua"):await_ready()
  end)
  after_each(gateway.finish)

  it("the archive lists the actors that differ, and a restore reads that list", function()
    local odd = "o%0A%5Cx41%20"
    create("state", "rows", "timer", "same", "gone", odd, "users/gone")
    call("same", "tick")
    local before = take()
    call("state", "set", "free")
    call("rows", "note")
    call("timer", "remind")
    call("same", "set", "free")
    create("same", "new")
    for _, name in ipairs { "gone", odd, "users/gone" } do call(name, "close") end
    local after = take()
    create "later"
    take()
    local function changes(...) return phub("archive", "changes", archive, "--since", before, ...) end
    local all = changes("--until", after, "user")
    assert.equal('deleted user:gone\ncreated user:new\ndeleted "user:o\\x0a\\x5cx41 "\nchanged user:rows\n' ..
      "changed user:state\nchanged user:timer\n", all)
    assert.equal("user:later\nuser:new\n", changes "--created")
    assert.same({ id = "users:gone", change = "deleted" }, (dkjson.decode(changes("--json", "users"))))
    assert.matches("--time " .. before, said(0, "archive", "changes", archive, "--since", before), 1, true)
    assert.matches("neither point", said(1, "archive", "changes", archive, "--since", before, "usr"))
    assert.matches("before %-%-since", said(2, "archive", "changes", archive, "--since", after, "--until", before))

    local function restore(input, code, ...)
      return select(2, pipe(input, code, "restore", archive, "--time", before, "--yes", "--only", ...))
    end
    assert.matches("the list is empty", restore("", 1, "-"))
    assert.matches("line 2", restore("user:gone\ngone\n", 1, "-"))
    assert.matches("add %-%-replace", restore(all, 1, "-"))
    assert.equal("no_actor", call("gone", "get"))
    assert.matches("1 actor listed as created", restore(all, 0, "-", "--replace"))
    folders.write(dir .. "/list", "\u{FEFF}users:gone \r\n\r\n")
    restore("", 0, dir .. "/list")
    take()
    assert.equal("created user:later\ncreated user:new\n", changes())
  end)

  it("a listing that fails midway gives a restore nothing to act on", function()
    create("ann", "bob", "cy")
    local before = take()
    for _, name in ipairs { "ann", "bob", "cy" } do call(name, "close") end
    take()
    local fault = [[
      local stored_actors = require "phub.app.command.base.stored_actors"
      local each = stored_actors.each
      function stored_actors.each(point)
        local read = each(point)
        return function()
          local child = read()
          assert(not child or child.id ~= "user:cy", "Input/output error")
          return child
        end
      end]]
    local listing = gateway.phub({ "archive", "changes", archive, "--since", before }, { env = { LUA_INIT = fault } })
    assert.equal(1, listing:wait(MS).code)
    assert.matches("Input/output error", listing.errors)
    assert.equal("", listing.out)
    pipe(listing.out, 1, "restore", archive, "--time", before, "--yes", "--only", "-", "user:ann")
    assert.equal("no_actor", call("ann", "get"))
  end)

  it("a restore reads a named pipe, and explains a list that is named like an id", function()
    create "ann"
    take()
    call("ann", "close")
    assert(os.execute(("mkfifo %s/pipe"):format(dir)))
    local restore = gateway.phub { "restore", archive, "--at", node.name, "--yes", "--only", dir .. "/pipe" }
    assert(os.execute(("timeout %d sh -c 'echo user:ann > %s/pipe'"):format(MS // 1000, dir)))
    assert.equal(0, restore:wait(MS).code, restore.errors)
    assert.equal("paid", call("ann", "get"))

    folders.write(dir .. "/at-14:04", "user:ann")
    restore = gateway.phub({ "restore", archive, "--at", node.name, "--only", "at-14:04" }, { cwd = dir })
    assert.equal(1, restore:wait(MS).code)
    assert.matches("write ./at-14:04", restore.errors, 1, true)
  end)

  it("a type brings back its missing actors only with --revive, and overwrites none", function()
    create("closed", "erased", "changed", "named", "earlier", "users/closed")
    call("earlier", "close")
    take()
    call("closed", "close")
    call("users/closed", "close")
    call("erased", "erase")
    for _, name in ipairs { "changed", "named" } do call(name, "set", "free") end
    assert.equal("user:closed would be restored\nuser:erased would be restored\n",
      phub("restore", archive, "--dry-run", "--revive", "--only", "user"))
    assert.matches("2 missing actors .*: user:closed user:erased\n.*%-%-revive",
      said(1, "restore", archive, "--yes", "--replace", "--only", "user"))
    assert.matches("1 missing actor .*: user:erased\n",
      said(1, "restore", archive, "--yes", "--only", "user", "user:closed"))
    assert.matches("no such actor or type", said(1, "restore", archive, "--yes", "--revive", "--only", "user", "usr"))
    assert.equal("no_actor", call("closed", "get"))
    assert.matches("erased on purpose",
      said(0, "restore", archive, "--yes", "--replace", "--revive", "--only", "user", "user:named"))
    for name, plan in pairs { closed = "paid", erased = "paid", named = "paid", changed = "free", earlier = "no_actor",
      ["users/closed"] = "no_actor" } do
      assert.equal(plan, call(name, "get"), name)
    end
    assert.matches("No actor of the backup is missing", said(0, "restore", archive, "--only", "user"))
  end)

  it("a whole restore counts what will run again, and a dry run writes nothing", function()
    create("ann", "bob")
    call("bob", "tick")
    take()
    call("bob", "close")
    call("ann", "work")
    eventually(function() return phub("ps", "--suspended"):find "user:ann" end, MS)
    local expected = {
      { kind = "overdue_timer", type = "user", method = "set", count = 2 },
      { kind = "schedule", type = "user", method = "note", count = 1 },
      { kind = "task", type = "user", method = "drip", count = 1 },
      { kind = "task", type = "user", method = "mail", count = 3 },
      { kind = "open_method", type = "user", method = "pay", count = 1 },
    }
    eventually(function()
      take()
      local result = dkjson.decode(phub("restore", archive, "--dry-run", "--json", "--storage", dir .. "/new"))
      return pcall(assert.same, expected, result.pending), dkjson.encode(result)
    end, MS)
    assert.is_nil((uv.fs_stat(dir .. "/new")))
    assert.matches("before now.*2 overdue timers: user.set\n.*writing to",
      said(0, "restore", archive, "--storage", dir .. "/new"))
    assert.matches("2 overdue schedules: club.count\n.*40 unsent casts: inbox.add\n",
      phub("restore", "spec/app/samples/stored-0.6.0/archive", "--dry-run"))
  end)

  it("--keep refuses an m that may mean months, and deletes nothing", function()
    local function add(code, keep) return said(code, "backup", "--archive", archive, "--keep", keep) end
    create "ann"
    assert.matches("6min for minutes, or 180d for months", add(2, "6m"))
    assert.same({}, uv.fs_stat(archive) and folders.names(archive) or {})
    assert.matches("new archive", add(0, "1h30m"))
    local old = archive .. "/1/0000000000-20200101T000000.000Z-00.base"
    folders.write(old, "")
    for _, keep in ipairs { "0.0001m", "6 m", "1y6m" } do assert.matches("is ambiguous", add(2, keep)) end
    assert.truthy(uv.fs_stat(old))
    assert.matches("deleted 1 expired point, ", add(0, "0.0001min"))
    assert.is_nil((uv.fs_stat(old)))
  end)

  it("root adds no point that the archiver's user could not read", function()
    if uv.getuid() ~= 0 then return pending "needs root" end
    local file = dkjson.decode(phub("backup", "--archive", archive, "--json")).file
    assert(uv.fs_chown(file, 54321, 54321))
    assert.matches("belongs to the user 54321", said(1, "backup", "--archive", archive, "--new-timeline"))
    assert.same({ "1" }, folders.names(archive))
  end)
end)
