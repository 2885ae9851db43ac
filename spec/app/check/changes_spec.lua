-- extra: a random suite
-- Each row of the table in doc/guide/changes.md: `phub check` reports the careless change, and passes the careful one,
-- which then deploys cleanly.
-- skip: thread valgrind (many runs of the command)
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local TRIAL_MS = 120000

local BASE = [[
local Coupon = actor("coupon", {}) function Coupon:issue() end function Coupon:drop() actor.delete() end
local User = actor("user", {
  state = { euros = 1, nick = "n" }, rows = { log = {}, drafts = {} }, sleep_after = 1000,
  --options
  view = function(self) return { self.euros + 0, #self.nick } end,
})
function User:join()
  actor.rows "log":append { text = "joined" }
  actor.rows "drafts":append "draft"
  Coupon(actor.name()):issue()
  actor.after(120000, "remind")
  actor.every({ cron = "* * * * *" }, "digest")
  actor.task("trial")
  self.joined_at = actor.now()
end
function User:remind() self.is_reminded = true end
function User:digest() end
function User:charge() self.waited = actor.now() - self.joined_at end
function User:audit() return self.is_reminded and self.euros == 1 and actor.rows "log":get(1).text and self.waited end
function User.tasks.trial(user)
  assert(http.request { url = "https://mail.test/v1", body = "welcome" })
  process.sleep(120000)
  assert(user:charge())
end
--functions
]]

-- An edit is a list of texts, each followed by its replacement.
local function apply(source, edit)
  for i = 1, #edit, 2 do
    local count
    source, count = source:gsub(edit[i]:gsub("%p", "%%%0"), (edit[i + 1]:gsub("%%", "%%%%")))
    assert(count > 0, edit[i])
  end
  return source
end

local function for_each(type_name, method)
  return function(cluster, names)
    cluster[1]:run(function()
      for _, name in ipairs(names) do
        local reference = actor(type_name)(name)
        assert(select(2, reference[method](reference)) == nil)
      end
    end)
  end
end

local function let_runs_end(cluster) cluster:sleep(TRIAL_MS + 5000) end

local TO_CASH = "migrate_state = function(saved) saved.cash, saved.euros = saved.euros, nil end,"
local MIGRATION = { "euros", "cash", "--options", "state_version = 2, " .. TO_CASH }
local REMINDER = "function User:remind() self.is_reminded = true end"
local SCHEDULE = 'actor.every({ cron = "* * * * *" }, "digest")'
local REQUEST, SLEEP = "assert(http.request", "process.sleep(120000)"
local STEP = 'actor.step("crm", function() end) '
local MARKED = 'if actor.changed "crm" then ' .. STEP .. "end "
local SETTLED = 'actor.changed("crm", "settled") '
local NO_COUPONS = { BASE:match "[^\n]+", "" }

-- `before` is deployed first. `careless` is checked, or else `careless_rollback` is deployed and its rollback is checked.
-- `careful` lists edits to deploy, functions to run between them, and notes that a check has to print at that point.
local ROWS = {
  ["Add a field"] = {
    careless = { "euros = 1,", "euros = 1, tags = {},", "self.is_reminded = true", "self.is_reminded = #self.tags" },
    finding = "app.lua:2: warning: user: states lack the field tags",
    careful = { { "--options", "defaults = { tags = {} },", "reminded = true", "reminded = #self.tags" } },
  },
  ["Remove a field"] = {
    careless_rollback = { ", #self.nick", "", ', nick = "n"', "" },
    finding = "app.lua:5: error: user: view fails: attempt to get length of a nil value (field 'nick')",
    careful = { { ", #self.nick", "" } },
  },
  ["Rename or convert a field"] = {
    careless = { "euros", "cash" },
    finding = "app.lua:5: error: user: view fails: attempt to perform arithmetic on a nil value (field 'cash')",
    careful = { MIGRATION },
  },
  ["Convert rows"] = {
    careless = { "text", "line", "--options",
      "state_version = 2, migrate_row = function(_, row) row.line = row.text end," },
    finding = "app.lua:4: error: user: migrate_row fails: attempt to index a string value",
    careful = { { "text", "line", "--options",
      'state_version = 2, migrate_row = function(name, row) if name == "log" then row.line = row.text end end,' } },
  },
  ["Roll back a migration"] = {
    careless_rollback = MIGRATION,
    finding = "error: user: states have version 2, and the code has version 1",
    careful = { MIGRATION, { TO_CASH, "--back", "cash", "euros", "= 2, --back",
      "= 3, migrate_state = function(saved, from) if from == 2 then saved.euros = saved.cash end end," } },
    deploys = 1,
  },
  ["Remove a step of a migration"] = {
    careless = { "euros", "cash", "--options", "state_version = 2," },
    finding = "error: user: states have version 1, and the type has no migrate_state",
    careful = { MIGRATION, for_each("user", "digest"), "no state is older than version 2", { TO_CASH, "" } },
    deploys = 1,
  },
  ["Remove a collection"] = {
    careless = { ", drafts = {}", "" },
    finding = "warning: user: rows are in the collection drafts",
    careful = {
      { 'actor.rows "drafts":append "draft"', "",
        "--functions", 'function User:tidy() actor.rows "drafts":clear() end' },
      for_each("user", "tidy"),
      { ", drafts = {}", "" },
    },
  },
  ["Add a method or a task"] = {
    careless_rollback = { "--functions", "function User:poll() end", SCHEDULE, 'actor.after(60000, "poll")' },
    finding = "error: user: timers or schedules call the method poll",
    careful = { { "--functions", "function User:poll() end" }, { SCHEDULE, 'actor.after(60000, "poll")' } },
  },
  ["Rename or remove a method"] = {
    careless = { "remind()", "nudge()", '"remind"', '"nudge"' },
    finding = "error: user: timers or schedules call the method remind",
    careful = {
      { "--functions", "function User:nudge() self.is_reminded = true end" }, { '"remind"', '"nudge"' },
      let_runs_end, { REMINDER, "" },
    },
  },
  ["Remove a schedule"] = {
    careless = { SCHEDULE, "", "function User:digest() end", "", "--options",
      "state_version = 2, migrate_state = function() end," },
    finding = "error: user: timers or schedules call the method digest",
    careful = { { SCHEDULE, "", "function User:digest() end", "", "--options",
      'state_version = 2, migrate_state = function() actor.cancel "digest" end,' } },
  },
  ["Rename or remove a task"] = {
    careless = { "trial", "taster" },
    finding = "error: user: tasks run the function trial",
    careful = {
      { "--functions", "User.tasks.taster = User.tasks.trial" }, { '"trial"', '"taster"' },
      let_runs_end, { "tasks.trial", "tasks.taster" },
    },
  },
  ["Change the calls or steps of a task or method"] = {
    careless = { REQUEST, STEP .. REQUEST },
    finding = 'app.lua:21: error: user: the task trial would be suspended: the journal has a POST request where the ' ..
      'code has the step "crm"',
    careful = { { REQUEST, MARKED .. REQUEST }, 'runs answer false for the marker "crm"' },
    rollback = { "if actor.changed", 'if not actor.changed "undo" and actor.changed' },
  },
  ["Change a sleep"] = {
    careless = { SLEEP, "process.sleep(200000)" },
    finding = "error: user: the task trial would",
    careful = { { SLEEP, 'if actor.changed "longer" then process.sleep(200000) else ' .. SLEEP .. " end" } },
    rollback = { "if actor.changed", 'if not actor.changed "undo" and actor.changed' },
    longest_ms = 200000,
  },
  ["Remove a marker"] = {
    before = { REQUEST, MARKED .. REQUEST },
    careless = { MARKED, STEP },
    finding = 'the journal has the marker "crm" where the code has the step "crm"',
    careful = {
      let_runs_end, 'no run answers false for the marker "crm"', { MARKED, SETTLED .. STEP },
      'no run has the first form of the marker "crm"', { SETTLED, "" },
    },
  },
  ["Change the URL or body of a request"] = {
    careless = { "/v1", "/v2" },
    finding = "app.lua:21: error: user: the task trial would be suspended: a POST request has another URL",
    careful = { { '"welcome"', '"welcome", step = "mail"' }, let_runs_end, { "/v1", "/v2" } },
  },
  ["Remove a type"] = {
    careless = NO_COUPONS,
    finding = "error: coupon: states need the type coupon",
    careful = { { "Coupon(actor.name()):issue()", "" }, for_each("coupon", "drop"), NO_COUPONS },
  },
}

-- An application on simulated nodes, which gets a new user after each deploy.
local App = {}
App.__index = App

function App:__close(err) self.cluster:__close(err) end

function App:add_user()
  local name = "u" .. #self.names + 1
  table.insert(self.names, name)
  self.cluster[1]:run(function() assert(actor "user"(name):join()) end)
  self.cluster:sleep(3000)
end

local function start_app()
  local cluster = testing.cluster { actors = checked.program(BASE), http = function() return {} end }
  local app = setmetatable({ cluster = cluster, source = BASE, names = {} }, App)
  app:add_user()
  app:add_user()
  return app
end

function App:check(source, expected_code, expected_text)
  local code, text, errors = checked.run { checked.program(source), "--strict", "--from", checked.backup(self.cluster) }
  assert.equal(expected_code, code, text .. errors)
  assert.matches(expected_text, text, 1, true)
end

function App:deploy(source)
  self:check(source, 0, "0 errors, 0 warnings")
  self.cluster:deploy(checked.program(source))
  self.previous = self.source
  self.source = source
  self:add_user()
end

function App:audit(longest_ms)
  self.cluster:sleep(longest_ms + 5000)
  for number, name in ipairs(self.names) do
    local waited = self.cluster[1]:run(function() return assert(actor "user"(name):audit()) end)
    local most = number > 2 and longest_ms or TRIAL_MS -- the first two tasks have begun before any change
    assert.is_true(waited >= TRIAL_MS and waited < most + 5000, name .. " " .. waited)
  end
  assert.is_nil(self.cluster:log():match "[^\n]* error: [^\n]*")
  assert.same({}, self.cluster[1]:run(function() return require "phub.inspect.answers".status(1000).problems end))
end

describe("the guide's table of changes", function()
  after_each(folders.remove)

  local page = folders.read "doc/guide/changes.md"
  local tested = {}
  for change, deploys, rollback in page:gmatch "\n| ([^|]+) | [^\n]+ | (%d) | ([^|]+) |" do
    tested[change] = ROWS[change]
    it("is right about: " .. change, function()
      local row = assert(ROWS[change], "this row has no test")
      local app <close> = start_app()
      if row.before then app:deploy(apply(BASE, row.before)) end
      if row.careless then
        app:check(apply(app.source, row.careless), 1, row.finding)
      else
        local other <close> = start_app()
        other:deploy(apply(BASE, row.careless_rollback))
        other:check(BASE, 1, row.finding)
      end

      local count = 0
      for _, step in ipairs(row.careful) do
        if type(step) == "function" then
          step(app.cluster, app.names)
        elseif type(step) == "string" then
          app:check(app.source, 0, step)
        else
          app:deploy(apply(app.source, step))
          count = count + 1
        end
      end
      assert.equal(tonumber(deploys), row.deploys or count)

      if rollback == "Yes" then app:deploy(app.previous) else app:check(app.previous, 1, ": error: ") end
      if rollback == "Keep the marker" then app:deploy(apply(app.source, row.rollback)) end
      app:audit(row.longest_ms or TRIAL_MS)
    end)
  end

  it("has all rows that are tested", function() assert.same(ROWS, tested) end)
end)
