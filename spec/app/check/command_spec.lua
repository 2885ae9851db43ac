-- `phub check`: its report, what it leaves alone, and running clusters with each storage.
-- skip: thread valgrind (real nodes and PostgreSQL)
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"
local socket = require "socket"
local testing = require "phub.testing"

local SECRET = "hunter2"

local APP = [[
local User = actor("user", { rows = { log = {} }, public = { join = "secret: string" }, sleep_after = 1000,
  --options
})
function User:join(secret) self.secret = secret actor.rows "log":append(secret) actor.task("trial", secret) end
function User:note() self.is_noted = true end
function User.tasks.trial(user, secret)
  assert(user:note(secret))
  process.sleep(3600000)
end
]]

local function edited(...)
  local source, edit = APP, { ... }
  for i = 1, #edit, 2 do
    local first, last = assert(source:find(edit[i], 1, true))
    source = source:sub(1, first - 1) .. edit[i + 1] .. source:sub(last + 1)
  end
  return checked.program(source)
end

local function backup_of(file, users)
  local cluster <close> = testing.cluster { actors = file, nodes = 1 }
  cluster[1]:run(function()
    for number = 1, users do assert(actor "user"(number):join(SECRET .. number)) end
  end)
  cluster:sleep(500)
  return checked.backup(cluster)
end

-- "KIND LINE COUNT" of each finding.
local function summary(findings)
  local lines = {}
  for i, finding in ipairs(findings) do
    lines[i] = ("%s %s %s"):format(finding.kind, finding.place:match "app.lua:(%d+)$", finding.count)
  end
  return lines
end

describe("phub check", function()
  after_each(gateway.finish)

  it("groups the findings of several batches by cause, and prints stored values only if asked", function()
    local backup = backup_of(edited(), 600)
    local file = edited("user:note(secret)", "user:note(secret, print(secret) or 1)", "--options",
      'view = function(self) io.stderr:write(self.secret) error("weak password " .. self.secret) end')
    local report = checked.report(file, backup)
    assert.same({ "view 2 600", "suspended 7 600" }, summary(report.errors))
    assert.same({ 600, 600, 600 }, { report.checked.states, report.checked.rows, report.checked.journals })
    local code, text, errors = checked.run { file, "--from", backup }
    assert.equal(1, code)
    assert.matches("view fails: weak password ...\n  600 cases, as in user:%d+\n", text)
    assert.matches("replaying the journals", errors)
    assert.not_matches(SECRET, text .. errors .. report.text)
    for _, finding in ipairs(checked.report(file, backup, "--values").errors) do
      assert.matches(SECRET, finding.detail)
    end
  end)

  it("hides the output of the program's commands", function()
    local file = edited("--options", ([[state = (function(secret)
      local echo = "echo " .. secret .. "; echo >&2 " .. secret
      assert(os.execute(echo) and io.popen(echo, "w"):close())
      assert(io.popen(echo):read "a":find(secret))
    end) %q]]):format(SECRET))
    local code, text, errors = checked.run { file, "--from", backup_of(edited(), 1) }
    assert.equal(0, code, text)
    assert.not_matches(SECRET, text .. errors)
  end)

  it("names a step that the code has lost, unless that name may be a stored value", function()
    local function with_step(name) return edited("assert(user", ("actor.step(%s, type) assert(user"):format(name)) end
    assert.matches('has the step "mail"', checked.report(edited(), backup_of(with_step '"mail"', 1)).errors[1].text)
    local report = checked.report(with_step "secret:sub(1, 5)", backup_of(with_step "secret:sub(1, 6)", 1))
    assert.same({ "suspended 7 1" }, summary(report.errors))
    assert.not_matches(SECRET:sub(1, 5), report.text)
  end)

  it("fails for a warning only with --strict, and names the variables that the program reads", function()
    local backup = backup_of(edited(), 2)
    local file = edited("--options", 'state = { plan = os.getenv "APP_PLAN" or "free" }, defaults = { tags = {} }')
    local report = checked.report(file, backup)
    assert.same({ 0, true, { APP_PLAN = false } }, { report.code, report.ok, report.environment })
    assert.same({ "missing_field 1 2" }, summary(report.warnings))
    assert.same({ "default_not_stored 1 2" }, summary(report.notes))
    assert.equal(1, checked.report(file, backup, "--strict").code)
    file = edited("--options", "migrate_state = function() end", "function User:note",
      "function User:secret() end function User:note")
    assert.same({ "idle_migration 2 nil", "hidden_method 5 2" }, summary(checked.report(file, backup).warnings))
  end)

  it("warns of a field that is added inside a stored table, but not of one that some actors have removed", function()
    local backup = backup_of(edited("--options", "state = { prefs = { mail = {}, hint = true } }",
      "self.secret = secret", 'if actor.name() == "1" then self.prefs.hint = nil end'), 2)
    local fields = ' = { prefs = { mail = { "first", topics = { all = true } }, hint = true } }'
    for _, option in ipairs { "state", "defaults" } do
      local warnings = checked.report(edited("--options", option .. fields), backup).warnings
      assert.same({ "missing_field 1 2" }, summary(warnings))
      assert.matches("the field prefs.mail.topics,", warnings[1].text, 1, true)
    end
    local migration = ", state_version = 2, migrate_state = function(saved) saved.prefs.mail.topics = false end"
    assert.same({}, checked.report(edited("--options", "state" .. fields .. migration), backup).warnings)
  end)

  it("counts the runs that a marker sends into its new branch if it is settled too early", function()
    local file = edited("assert(user", 'actor.changed("price", "settled") assert(user')
    local report = checked.report(file, backup_of(edited(), 2))
    assert.same({ "marker_settled_early 7 2" }, summary(report.notes))
    assert.same({ {}, {} }, { report.errors, report.warnings })
    assert.same({ "unused_marker 7 nil" }, summary(checked.report(file, backup_of(file, 2)).notes))
  end)

  it("finds failing migrations, and undelivered casts without a method", function()
    local CAST = { "assert(user:note(secret))", 'User("x", { cast = true }):note() do return end' }
    local backup = backup_of(edited(CAST[1], CAST[2], "self.is_noted = true", 'error "not yet"'), 2)
    assert.same({ "cast 1 2" }, summary(checked.report(edited("User:note", "User:other"), backup).errors))
    for _, body in ipairs { "return nil, saved.secret", "saved.f = print", "return 5", "saved.a.b = 1" } do
      local file = edited("--options", ("state_version = 2, migrate_state = function(saved) %s end"):format(body))
      local report = checked.report(file, backup)
      assert.same({ "migrate_state 2 2" }, summary(report.errors))
      assert.not_matches(SECRET, report.text)
    end
  end)

  it("tells suspended runs that stay from those that recover or get another error", function()
    local backup = backup_of(edited("process.sleep", 'error "a bug" process.sleep'), 2)
    local moved = checked.report(edited("process.sleep", '\nerror "a bug" process.sleep'), backup, "--strict")
    assert.same({ 0, { "stays_suspended 9 2" } }, { moved.code, summary(moved.notes) })
    assert.same({ "recovers 8 2" }, summary(checked.report(edited(), backup).notes))
    local other = checked.report(edited("process.sleep", 'error "another bug" process.sleep'), backup)
    assert.same({ "suspended 8 2" }, summary(other.errors))
  end)

  it("says what it could not check", function()
    local file = edited("assert(user", "process.spawn(function() end) assert(user", "--options",
      "view = function(_, user) return user.team.name end")
    local report = checked.report(file, backup_of(file, 2), "--strict")
    assert.same({ 0, { "view 2 2", "spawns 7 2" } }, { report.code, summary(report.unchecked) })
  end)

  it("sends no request, runs no step or on_start, starts no storage, and leaves no file", function()
    local server, directory = assert(socket.bind("127.0.0.1", 0)), folders.new()
    local request = ('http.request { url = "http://127.0.0.1:%d", timeout = 3600000 }')
      :format((select(2, server:getsockname())))
    local touch = ('function() io.open(%q, "w"):close() end'):format(directory .. "/touched")
    local backup = backup_of(edited("process.sleep(3600000)", 'error "a bug"'), 2)
    local bytes = folders.read(backup)
    local top = ([[
      actor.on_start(%s)
      pcall(function() %s end)
      assert(require "phub".start_link { hub_id = "other", storage = %q })
    ]]):format(touch, request, directory .. "/other")
    local step, spawn = ('actor.step("touch", %s)'):format(touch), ("process.spawn(%s)"):format(touch)
    for _, action in ipairs { request, step, spawn } do
      local file = edited("local User", top .. "local User", "process.sleep(3600000)\nend",
        ("while true do pcall(function() %s end) end end actor.start { storage = %q }"):format(action, directory))
      local code, text, errors = checked.run({ file, "--from", backup }, { TMPDIR = directory })
      assert.equal(0, code, text .. errors)
      assert.matches("would recover", text)
    end
    server:settimeout(0)
    assert.is_nil((server:accept()))
    server:close()
    assert.same({}, folders.names(directory))
    assert.is_true(bytes == folders.read(backup))
  end)

  it("reports code that never returns, and removes its files after a signal", function()
    local backup, directory = backup_of(edited(), 2), folders.new()
    local task = edited("assert(user", "process.receive() assert(user")
    local view = edited("--options", "view = function() process.receive() end")
    local function start(file)
      return gateway.phub({ "check", file, "--from", backup }, { env = { TMPDIR = directory } })
    end
    local in_task, in_view, interrupted = start(task), start(view), start(task)
    eventually(function() return interrupted.errors:find "replaying the journals: " end, gateway.MS)
    interrupted:signal "term"
    assert.equal(143, interrupted:wait(gateway.MS).code)
    assert.equal(1, in_task:wait(gateway.MS).code)
    assert.matches("app.lua:6: error: user: the task trial does not get to the end", in_task.out)
    assert.equal(1, in_view:wait(gateway.MS).code)
    assert.matches("does not return for user:%d", in_view.errors)
    assert.same({}, folders.names(directory))
  end)

  it("reads entries that span blocks, and refuses a damaged backup or a broken program", function()
    local file = edited("self.secret = secret", "self.secret = secret:rep(400000)")
    local backup = backup_of(file, 2)
    assert.equal(2, checked.report(file, backup).checked.states)
    local function refuses(expected_code, pattern, ...)
      local code, text, errors = checked.run { ... }
      assert.same({ expected_code, "" }, { code, text })
      assert.matches(pattern, errors)
    end
    refuses(1, "app.lua:2: at load", edited("--options", 'error "at load"'), "--from", backup)
    refuses(1, "calls os.exit", edited("--options", "os.exit(0)"), "--from", backup)
    refuses(1, "has no method", edited("User:join", "User:enter"), "--from", backup)
    refuses(2, "cannot open", file .. ".missing", "--from", backup)
    refuses(2, "does not go with", file, "--from", backup, "--at", "a@127.0.0.1")
    refuses(2, "write %-%-from ", file, backup)
    refuses(2, "write %-%-from ", file, "misspelt.phub")
    folders.patch(backup, 2000000, "damage")
    refuses(1, "damaged", file, "--from", backup)
  end)

  it("checks backups of 0.4.0", function()
    local app, backup = "spec/app/samples/stored-0.4.0/app.lua", "spec/app/samples/stored-0.4.0/backup.phub"
    for file, sample in pairs { [app] = backup,
      ["spec/app/support/bank.lua"] = "spec/app/samples/backup-1/bank.phub" } do
      local report = checked.report(file, sample, "--strict")
      assert.same({ 0, {} }, { report.code, report.unchecked }, report.text)
      assert.is_true(report.checked.journals > 0)
    end
    local shortened = checked.program((folders.read(app):gsub("process.sleep%b()", "process.sleep(100)")))
    assert.matches("would wake earlier", checked.report(shortened, backup).errors[1].text)
  end)

  for _, kind in ipairs { "directories", "PostgreSQL" } do
    it("checks a running cluster with " .. kind .. ", and counts the defaults until they are stored", function()
      local postgres = kind == "PostgreSQL" and servers.postgres()
      finally(function() return postgres and postgres:stop() end)
      local file = edited()
      local node = gateway.serve(file, { storage = postgres and postgres:create "app" or nil }):await_ready()
      local function phub(...)
        local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } })
        process:wait(gateway.MS)
        return process.out, process.errors
      end
      local function check(program)
        local text, errors = phub("check", program, "--json")
        return assert(dkjson.decode(text), errors)
      end
      for number = 1, 3 do assert.equal(200, (node:post("/user/" .. number .. "/join", { secret = SECRET }))) end
      eventually(function() return phub "status":find "3 waiting" end, gateway.MS)
      local state = phub("state", "get", "user:1")
      local report = check(edited("assert(user:note(secret))", "", "--options",
        "state_version = 2, migrate_state = function(saved) saved.secret = nil end"))
      assert.equal(3, report.errors[1].count)
      assert.equal(state, (phub("state", "get", "user:1")))
      assert.not_matches("PROBLEMS", (phub "status"))

      for number = 1, 3 do -- an actor that is awake would store the defaults by itself
        eventually(function() return phub("why", "user:" .. number):find "is asleep" end, gateway.MS)
      end
      folders.write(file, folders.read(edited("--options", 'defaults = { plan = "free", tags = {} }')))
      node.process:signal "term"
      node.process:wait(gateway.MS)
      node:start()
      assert.equal("ready\n", (phub("ready", "--wait", "60")))
      assert.same({ "default_not_stored 1 3", "default_not_stored 1 3" }, summary(check(file).notes))
      assert.matches("filled 3;", (phub("state", "migrate", "user")))
      assert.matches("filled 0;", (phub("state", "migrate", "user")))
      assert.equal("3\n", (phub("find", "user", "plan=free", "--count")))
      assert.same({}, check(file).notes)
    end)
  end
end)
