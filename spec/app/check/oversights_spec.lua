-- What `phub check` must not do or miss, and what `phub status` reports of a deploy without a check.
-- skip: thread valgrind (many runs of the command)
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local folders = require "spec.support.folders"
local socket = require "socket"
local testing = require "phub.testing"

local APP = [[
local User = actor("user", { rows = { log = {} }, sleep_after = 1000, --options
})
function User:join()
  self.address, self.prefs = "lane", { colour = "red" }
  actor.rows "log":append { text = "joined" }
  actor.after(3600000, "remind", "R17")
  actor.task("trial", 30)
  actor.task "all"
  User("ledger", { cast = true }):book(5)
end
function User:remind(invoice) end
function User:book(cents) error "a bug" end
function User:note() self.is_noted = true end
function User.tasks.all() actor.map("one", { 1 }) end
function User.tasks.one(_, page) process.sleep(3600000) end
function User.tasks.trial(user, days) --effect
  assert(user:note()) --later
  process.sleep(3600000)
end
]]

local function texts(findings)
  local lines = {}
  for i, finding in ipairs(findings) do lines[i] = finding.text end
  return table.concat(lines, "\n")
end

describe("phub check", function()
  local backup
  setup(function()
    local cluster <close> = testing.cluster { actors = checked.program(APP), nodes = 1 }
    cluster[1]:run(function() assert(actor "user"("ann"):join()) end)
    cluster:sleep(500)
    backup = checked.backup(cluster)
  end)
  teardown(folders.remove)

  local function check(edits, top)
    local source = APP
    for old, new in pairs(edits) do source = source:gsub(old:gsub("%p", "%%%0"), new) end
    local report = checked.report(checked.program((top or "") .. source), backup)
    assert.same({}, report.errors)
    return texts(report.warnings), texts(report.unchecked)
  end

  it("has no effect through threads, commands, files or sockets", function()
    local directory, server = folders.new(), socket.udp()
    assert(server:setsockname("127.0.0.1", 0))
    local top = ([[local path, port, udp = %q, %d, require "phub.socket".udp()
      local log, offload = io.open(path .. ".log", "a"), process.offload
    ]]):format(directory .. "/x", (select(2, server:getsockname())))
    local OFFLOAD = 'offload("os", "execute", "touch " .. path)'
    for _, effect in ipairs { OFFLOAD, 'os.execute("touch " .. path)', 'io.open(path, "w")',
      'udp:sendto("x", "127.0.0.1", port)', 'require "phub.socket".udp()',
      'require "phub.core".send_stream({}, "x")', 'require "phub.core".program_start()' } do
      assert.matches("the task trial .* before its journal ends", select(2, check({ ["--effect"] = effect }, top)))
    end
    assert.same({ "", "" }, { check({ ["--effect"] = 'io.open(path, "a"):write "x" log:write "x":flush()' }, top) })
    check({ ["--later"] = OFFLOAD }, top)
    local HASH = 'assert(offload("phub.core", "scrypt", "password", "salt", 2, 1, 1, 16))'
    assert.same({ "", "" }, { check({ ["--effect"] = HASH }, top) })
    assert.matches("^view ", select(2, check({ ["--options"] = "view = function() " .. OFFLOAD .. " end" }, top)))
    for _, view in ipairs { 'error(select(2, pcall(os.tmpname)) .. "!")', "return (pcall(os.tmpname))" } do
      local edits = { ["--options"] = "view = function() " .. view .. " end" }
      assert.matches("^view offloads", select(2, check(edits, top)))
    end
    assert.matches("migrate_state .* changes a file", select(2, check({
      ["--options"] = 'state_version = 2, migrate_state = function() log:write "x" os.execute("touch " .. path) end',
      ["--effect"] = 'local _ <close> = setmetatable({}, { __close = function() os.remove(path .. ".log") end })',
    }, top)))
    assert.same({ { "x.log" }, "" }, { folders.names(directory), folders.read(directory .. "/x.log") })
    server:settimeout(0)
    assert.is_nil((server:receive()))
    server:close()
  end)

  it("does not take a view for checked that catches the refusal of its request", function()
    local view = 'view = function() return (pcall(require "phub.http".request, { url = "http://127.0.0.1:1/" })) end'
    assert.matches("^view .*request", select(2, check { ["--options"] = view }))
  end)

  it("compares stored arguments with the parameters", function()
    local warnings, unchecked = check { invoice = "to, invoice", cents = "to, cents", days = "plan, days",
      page = "book, page" }
    assert.equal("", warnings)
    for _, name in ipairs { "invoice", "cents", "days", "page" } do
      assert.matches("the argument " .. name, unchecked)
    end
    warnings, unchecked = check { invoice = "", [", page"] = "",
      ["--options"] = 'public = { book = "account: string" }' }
    assert.matches("remind with more arguments", warnings)
    assert.matches("book with a number as the argument account", warnings)
    assert.equal("", unchecked)
    assert.same({ "", "" }, { check { invoice = "a, b", ["--options"] = 'public = { remind = "a: any, b: any?" }' } })
  end)

  it("warns of a misspelt field in a migration", function()
    local function migrate(state, row)
      local options = "state_version = 2, migrate_state = function(s) %s end, migrate_row = function(_, r) %s end"
      return (check { ["--options"] = options:format(state, row or "") })
    end
    assert.matches("field adress, .* drops address unread", migrate "s.street, s.address = s.adress, nil")
    assert.matches("field color, .* drops colour unread", migrate "s.prefs = { tint = s.prefs.color }")
    assert.matches("migrate_row reads the field txt", migrate("", "return { line = r.txt }"))
    assert.equal("", migrate("s.street, s.address = s.address or s.town, nil", "return { line = r.text }"))
    assert.matches("field street, ", migrate 's.home, s.address = { street = s.street or "" }, nil')
    assert.matches("field colour, ", migrate "s.tint, s.prefs = s.colour, nil")
    assert.matches("field adress, ", migrate "if s.address then s.street, s.address = s.adress, nil end")
    assert.equal("", migrate "s.addresses, s.address = s.addresses or { s.address:upper() }, nil")
  end)

  it("advises a default only together with its danger", function()
    local file = checked.program((APP:gsub("%-%-options", "state = { coupon = 20 }")))
    assert.matches("would bring it back", checked.report(file, backup).warnings[1].advice)
  end)
end)

for name, url in pairs { directories = false, PostgreSQL = "postgresql:///types" } do
  it("with " .. name .. ", a stored type is a problem while no node declares it", function()
    finally(folders.remove)
    local function program(...)
      return checked.program((table.concat({ ... }, " "):gsub("%a+", [[local T = actor("%0", { sleep_after = 1000 })
        function T:add() self.n = 1 end function T:drop() actor.delete() end]])))
    end
    local old, new = program("customer", "cart"), program "client"
    local cluster <close> = testing.cluster { actors = { old, storage = url or nil } }
    local function problems()
      cluster:sleep(5000)
      return texts(cluster[1]:run(function() return require "phub.inspect.answers".status(1000).problems end))
    end
    cluster[1]:run(function()
      assert(actor "customer"(1):add() and actor "cart"(1):add() and actor "cart"(1, { key = "k" }):drop())
      for i = 1, 300 do assert(actor "customer"("0" .. i, { key = "k" }):drop()) end
    end)
    assert.equal("", problems())
    cluster:deploy(new, { nodes = { 1, 2 } })
    assert.equal("", problems())
    cluster:deploy(new, { nodes = { 3 } })
    assert.matches("no node declares the type customer", problems())
    assert.not_matches("cart", problems())
    cluster:deploy(old, { nodes = { 3 } })
    assert.equal("", problems())
  end)
end
