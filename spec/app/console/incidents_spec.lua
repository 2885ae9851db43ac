-- slow: needs Chromium and PostgreSQL
-- timeout: 600
-- An operator in the console while methods hang and fail, on PostgreSQL.
local browsers = require "spec.support.browser"
local commands = require "spec.support.commands"
local console_page = require "spec.support.console_page"
local consoles = require "spec.support.console"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local JOBS, MS = "spec/app/support/jobs.lua", gateway.MS

---@return string  "jobs.lua:LINE"
local function place_of(comment)
  local _, lines_before = folders.read(JOBS):match("^(.*)%-%- " .. comment):gsub("\n", "")
  return "jobs.lua:" .. lines_before + 1
end

describe("the console in incidents", function()
  local database, node, console, browser, view

  local function cast(...) assert.equal(0, commands.phub { "cast", "--at", node.name, ... }:wait(MS).code) end

  local function current_run(id) return console:ask("why", { hub = "actors", id = id }).runs[1] end

  local function review_call(method, args)
    view:click "Call a method"
    view:type("dialog select", method)
    view:type("dialog input", args .. "\n")
    view:see("Make this call?", "dialog")
  end

  local function confirm() view:type("dialog .primary", "\n") end

  -- The console's own node runs no actors.
  setup(function()
    database = servers.postgres()
    node = gateway.serve(JOBS, { storage = database.url }):await_ready()
    local other = commands.name() .. "@127.0.0.1"
    commands.phub { "run", "spec/support/inspected_app.lua", "--name", other, "--join", node.name }
    eventually(function() return commands.phub { "status", "--at", other }:wait(MS).code == 0 end, MS)
    console = consoles.start(other, "--write")
    browser = browsers.start()
    view = console_page(browser:open(console.address))
    view:see("job", "nav")
  end)

  teardown(function()
    if browser then browser:stop() end
    database:stop()
    gateway.finish()
  end)

  for _, case in ipairs { { "running", "work", "3600000" }, { "suspended", "spoil" } } do
    local kind, method, ms = table.unpack(case)
    it(("shows the %s method in Abandon, and spares the one that has taken its place"):format(kind), function()
      local id = "job:" .. kind
      for _, label in ipairs { "first", "second" } do cast(id, method, label, ms) end
      view:visit("actor?id=" .. id)
      view:see(ms and "Run in progress" or "Suspended run")
      view:see "its first method has not ended"
      view:click "Abandon"
      view:see(method .. '("first"', "dialog")
      view:picture("abandon-" .. kind)
      local first = eventually(function() return current_run(id) end, MS)
      console:ask("abandon", { hub = "actors", id = id, run = first.id })
      view:see(method .. '("second"', ".timeline")
      confirm()
      view:see("nothing was discarded", "dialog")
      view:click "Cancel"
      view:see(method .. '("second"', ".timeline")
      view:click "Abandon"
      confirm()
      view:see("This was discarded", "dialog")
      view:see('"second"', "dialog")
    end)
  end

  it("leads from a failing cast to its sender, its line and Abandon in one click", function()
    cast("job:shop", "order", "nails")
    view:visit ""
    view:see("job.reject keeps failing", ".problems")
    view:picture "cast-overview"
    view:click "job:shop"
    view:see(place_of "the bug of reject" .. ": no stock of nails", ".casts")
    view:picture "cast"
    view:click "Abandon"
    view:see('reject("nails")', "dialog")
    confirm()
    view:see("This was discarded", "dialog")
  end)

  it("has a problem for each cause of failing casts, which leads to all senders", function()
    for _, id in ipairs { "job:inn", "job:mill" } do cast(id, "order", "flour") end
    cast("job:inn", "bill", "beer")
    view:visit ""
    view:see("2 casts job.reject keep failing", ".problems")
    view:see("Sent by job:inn, job:mill", ".problems")
    view:see("job.bounce keeps failing at spec/app/support/" .. place_of "the bug of bounce", ".problems")
    view:see("job.reject have failed", ".problems")
    assert.is_nil(view:text ".problems":find "`")
    view:picture "casts"
    local status = commands.phub { "status", "--at", node.name }
    status:wait(MS)
    assert.matches("children: job:inn, job:mill\n.*job:inn has a failing cast `job.bounce`", status.out)
    view:click "job:mill"
    view:see("no stock of flour", ".casts")
  end)

  it("shows its own changes at once, and refuses a list as a state", function()
    console:ask("call", { id = "job:diary", method = "keep", args = '"a   b\\u00a0"', key = "k" })
    view:visit "actor?id=job:diary&tab=rows"
    view:see('"a   b\\u00a0"', "table")
    review_call("keep", '"second"')
    confirm()
    view:see("notes 2", ".bar")
    view:see('"second"', "table")
    view:click "Close"
    view:click "State"
    for _, case in ipairs { { "[1,2]", "must be an object", "Cancel" }, { '{"done": 77}', "is replaced", "Close" } } do
      local text, outcome, button = table.unpack(case)
      view:click "Edit"
      view.page:run(("document.querySelector('textarea').value = %q"):format(text))
      view:click "Review"
      confirm()
      view:see(outcome, "dialog")
      assert.is_nil(view:text "dialog":find "invalid_argument")
      view:click(button)
    end
    view:see('"done": 77', ".state")
  end)

  it("makes a refused call again, and names the error of a call that suspends its actor", function()
    view:visit "actor?id=job:till"
    review_call("spend", "")
    confirm()
    view:see("nothing_done", "dialog")
    console:ask("call", { id = "job:till", method = "count", args = "", key = "k" })
    confirm()
    view:see('"spent"', "dialog")
    view:click "Close"
    review_call("spoil", '"it"')
    confirm()
    view:see(place_of "the bug of spoil" .. ": cannot do it", "dialog")
    view:picture "call"
  end)

  it("shows when a sleeper wakes, in the browser's zone, and its timers", function()
    console:ask("call", { id = "sleeper:a", method = "set", args = "4102444800000", key = "k" }) -- 2100 begins in UTC
    local zone = { timezoneId = "Asia/Tokyo" }
    view.page:ask("/goog/cdp/execute", { cmd = "Emulation.setTimezoneOverride", params = zone })
    view:visit "process?target=sleeper:a"
    view:see("is asleep in the database until its next message", ".notice")
    local wakes = console:ask("inspect", { target = "sleeper:a", hub = "", path = "", skip = 0 }).resting[1].wakes
    view:see(os.date("!%Y-%m-%d %H:%M:%S", wakes + 9 * 3600), ".notice")
    view:see("ring", "table")
    view:see("2100-01-01 09:00", "table")
    view:picture "sleeper"
  end)

  it("names only three of many lost nodes in the banner", function()
    local banner = console_page(browser:open(console.address))
    banner:see("job", "nav")
    banner.page:run [[return import('./api.js').then(({ session }) => {
      const states = Object.fromEntries([...'abcde'].map(name => [name, 'lost']));
      Object.defineProperty(session, 'states', { get: () => states, set() {} });
    })]]
    banner:see("a, b, c and 2 more are lost.", ".alerts")
  end)

  it("marks a view that is not refreshed when the node of its actor is killed", function()
    cast("job:busy", "work", "long", "3600000")
    view:visit "actor?id=job:busy"
    view:see("awake", ".bar")
    node.process:kill()
    view:see(node.name .. " is lost", ".alerts")
    view:see(" s old", ".alerts")
    view:see_no "awake"
  end)
end)
