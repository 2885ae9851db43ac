-- The console and `phub abandon --run` beside a node of the previous release, whichever node they ask.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/old_console.lua OTHER_TREE
local assert = require "luassert"
local commands = require "spec.support.commands"
local consoles = require "spec.support.console"
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"

local JOBS, MS = "spec/app/support/jobs.lua", gateway.MS

local other = arg[1] or error "which other tree?"
local _ <close> = setmetatable({}, { __close = gateway.finish })
local old = gateway.serve(JOBS, { tree = other, args = { "--cluster-size", "2" } })
local new = gateway.serve(JOBS, { args = { "--cluster-size", "2", "--join", old.name } })
old:await_ready()
new:await_ready()

local function phub(name, ...) return commands.phub { name, "--at", new.name, ... }:wait(MS).code end

local count = 0
local function job_on(console, node)
  while true do
    count = count + 1
    local id = "job:" .. count
    console:ask("call", { id = id, method = "count", args = "", key = "k" })
    if console:ask("why", { hub = "actors", id = id }).holder.node == node.name then return id end
  end
end

-- The same method is queued twice. A request for the first must spare the second.
local function check_abandon(console, id, ...)
  local function await_run(earlier)
    return eventually(function()
      local run = console:ask("why", { hub = "actors", id = id }).runs[1]
      return run and run.id ~= earlier and run.id
    end, MS)
  end
  for _ = 1, 2 do assert.equal(0, phub("cast", id, ...)) end
  local first = await_run()
  console:ask("abandon", { hub = "actors", id = id, run = first })
  local second = await_run(first)
  local _, refusal = console:post("/api/abandon", { hub = "actors", id = id, run = first })
  assert.matches("nothing was discarded", refusal.error.message)
  assert.equal(0, phub("abandon", id, "--run", second))
end

for _, asked in ipairs { old, new } do
  local console = consoles.start(asked.name, "--write")
  for _, holder in ipairs { old, new } do
    check_abandon(console, job_on(console, holder), "work", "same", "3600000")
    check_abandon(console, job_on(console, holder), "spoil", "same")
  end
end

-- The views, through a node of each release.
local BOTH_UP = { [old.name] = "up", [new.name] = "up" }
local at_old = consoles.start(old.name, "--write")
for _, console in ipairs { at_old, consoles.start(new.name, "--write") } do
  eventually(function()
    local pulse = console:ask "pulse"
    return assert.same({ BOTH_UP, { { id = "actors" } } }, { pulse.states, pulse.hubs })
  end, MS)
  assert.equal("actors", console:ask "overview".status.hubs[1].id)
  assert.is_number(console:ask("hub", { hub = "actors", text = "" }).counts.moves)
  for _, holder in ipairs { old, new } do
    local id = job_on(console, holder)
    assert.equal(id, console:ask("inspect", { target = id, hub = "", path = "", skip = 0 }).reports[1].id)
  end
end
assert.equal(0, commands.phub { "status", "--at", old.name }:wait(MS).code)

-- Values and problems, between a console and a node of either release.
local LONG = ('"%s"'):format(("x"):rep(200))
for i, holder in ipairs { old, new } do
  local id = job_on(at_old, holder)
  at_old:ask("call", { id = id, method = "keep", args = LONG, key = "keep" })
  assert.equal(0, phub("cast", id, "order", "nails"))
  for _, pair in ipairs { { old }, { new }, { new, other } } do
    local asked, tree = pair[1], pair[2]
    local console = consoles.of(commands.phub({ "console", "--at", asked.name }, { env = {} }, tree))
    local change = console:ask("history", { id = id, offset = 0 }).items[1].changes.value
    assert.matches('^"xxx.*%.%.%.', change.new.text)
    if holder == new and asked == new then assert.is_true(change.new.is_cut) end
    local fields = console:ask("find", { type = "job", where = { "done=1" }, order = "", after = "" }).items[1].fields
    assert.equal("1", tree and fields.done or fields.done.text)
    eventually(function()
      local casts = console:ask "overview".status.problems[1]
      local lists_all = asked == old or holder == old or casts and #casts.children == 2
      return casts and casts.kind == "failing_casts" and casts.count == i and lists_all
    end, MS)
    console.process:kill()
  end
end
local _, refusal = at_old:post("/api/hub", { hub = "actors", text = "", tag = "acme" })
assert.equal("not_supported", refusal.error.code)
old.process:kill()
local pulse = eventually(function() return at_old:ask "pulse" end, MS)
assert.equal(new.name, pulse.node)
eventually(function() return at_old:ask "pulse".states[old.name] == "lost" end, MS)
