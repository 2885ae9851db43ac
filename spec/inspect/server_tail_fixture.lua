-- What server_tail_spec.lua shares with its counterpart in spec/app.
local json = require "dkjson"
local phub = require "phub"
local phub_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local ROOM = "spec.support.inspected"

local function rooms(nodes)
  return testing.cluster { nodes = nodes, setup = function()
    assert(phub.start_link {
      hub_id = "rooms", migration_strategy = phub.strategy.migration.hot_swap { handover = true },
      partition_tolerance_strategy = phub.strategy.partition_tolerance.majority_quorum { initial_cluster_size = nodes },
    })
  end }
end

local function open(node, ...) node:run(function(...) require(ROOM).open(...) end, ...) end

local function call(node, id, ...) return node:run(function(...) return (phub.call("rooms", id, { ... })) end, ...) end

-- Starts a tail. The result reads its lines so far.
local function tail(node, ...)
  local host = phub_command.start(node, { "tail", "--json", ... })
  host:run(function()
    phub.process.sleep(500)
    _G.lines = {}
    function io.stdout:write(text) return table.insert(_G.lines, text) or self end -- luacheck: ignore 122
  end)
  return function()
    node.cluster:sleep(1500)
    local lines = {}
    for _, text in ipairs(host:run(function() return _G.lines end)) do lines[#lines + 1] = json.decode(text) end
    return lines
  end, host
end

local function summaries(lines)
  local texts = {}
  for i, line in ipairs(lines) do
    local reason = line.reason and ": " .. line.reason:gsub("^.*: ", "") or ""
    texts[i] = ("%s %s%s"):format(line.method, line.outcome, reason)
  end
  return texts
end

local function it_shows_callbacks(kind, fields)
  it("shows the callbacks of a " .. kind .. " child across a restart, and messages only with --args", function()
    local cluster <close> = rooms(2)
    open(cluster[1], "hall", fields)
    open(cluster[1], "other", fields)
    local brief, detailed = tail(cluster[1], "hall"), tail(cluster[2], "hall", "--args")
    call(cluster[1], "other", "add", 1)
    call(cluster[1], "hall", "add", 4242)
    cluster[2]:run(function() phub.cast("rooms", "hall", { "add", 1 }) end)
    cluster:sleep(100)
    call(cluster[1], "hall", "refuse", "full")
    call(cluster[1], "hall", "fail", "boom")
    cluster:sleep(100)
    call(cluster[1], "hall", "stop", "closing")
    local lines = {}
    for _, line in ipairs(brief()) do lines[#lines + 1] = line.method:find "^handle" and line or nil end
    assert.same({ "handle_call ok", "handle_cast ok", "handle_call refused: full", "handle_call failed: boom",
      "handle_call stopped: closing" }, summaries(lines))
    assert.matches("^<" .. cluster[1].name:gsub("%p", "%%%0"), lines[1].sender)
    assert.equal("a process of " .. cluster[2].name, lines[2].sender)
    assert.same({ "hall", "rooms" }, { lines[1].actor, lines[1].hub })
    assert.is_true(lines[1].ms >= 0)
    assert.is_nil(lines[1].args or lines[1].result)
    assert.same({ { { "add", 4242 } }, 4242 }, { detailed()[1].args, detailed()[1].result })
  end)
end

local function it_runs_no_metamethod(kind, fields)
  it("runs no metamethod of the reply of a " .. kind .. " child", function()
    local cluster <close> = rooms(1)
    open(cluster[1], "hall", fields)
    cluster[1]:run(function()
      local Base = { __eq = function(a, b) return a.x == b.x end }
      local Derived = setmetatable({}, Base)
      require(ROOM).point = function() return setmetatable({ x = 1 }, Derived) end
    end)
    local read = tail(cluster[1], "hall", "--args")
    assert.same({ x = 1 }, call(cluster[1], "hall", "run", "point"))
    assert.same({ "handle_call ok" }, summaries(read()))
  end)
end

return {
  ROOM = ROOM,
  rooms = rooms,
  open = open,
  tail = tail,
  summaries = summaries,
  it_shows_callbacks = it_shows_callbacks,
  it_runs_no_metamethod = it_runs_no_metamethod,
}
