-- Children that call their siblings as they end, on the last node that runs the hub.
local phub = require "phub"
local gen_server = require "phub.gen_server"
local inside = require "spec.support.inside"
local os_process = require "spec.support.os_process"
local process = require "phub.process"

describe("terminate, when nobody takes the children over", function()
  local ROOMS = 20
  local answers

  local journal = { init = function() return {} end, handle_call = function() return "noted" end }
  local room = { init = function(i) process.trap_exit(true) return i end }
  function room.terminate(i)
    local _, journal_err = phub.call("house", "journal", "room closes")
    local _, next_err = phub.call("house", "room-" .. i % ROOMS + 1, "room closes")
    answers[#answers + 1] = journal_err.code .. " " .. next_err.code
  end

  setup(function()
    package.loaded["spec.words"] = {
      journal = function() return gen_server.start_link(journal) end,
      room = function(i) return gen_server.start_link(room, i) end,
    }
  end)
  teardown(function() package.loaded["spec.words"] = nil end)

  it("hears at once that its siblings have gone, and does its work", inside(function()
    answers = {}
    local hub = assert(phub.start_link { hub_id = "house" })
    local specs = { { id = "journal", start = { "spec.words", "journal" } } }
    for i = 1, ROOMS do specs[i + 1] = { id = "room-" .. i, start = { "spec.words", "room", { i } } } end
    assert(assert(hub:start_children(specs, { awaitable = true })):await():format())
    assert(hub:stop())
    assert.equal(ROOMS, #answers)
    for _, answer in ipairs(answers) do assert.equal("not_alive not_alive", answer) end
  end))
end)

describe("what was accepted for children, when nobody takes them over", function()
  local LINES = 40
  local heard

  local function hear(line)
    process.sleep(1)
    heard[#heard + 1] = line
  end

  local reader = { handle_cast = function(_, line) hear(line) end, init = function(traps)
    process.trap_exit(traps)
    return {}
  end }
  local asker = { init = function() return {} end }
  function asker.handle_cast(_, line) hear(assert(phub.call("house", "journal", line))) end
  local journal = { init = function() return {} end, handle_call = function(_, line) return line end }

  local starts = {
    reader = function(traps) return gen_server.start_link(reader, traps) end,
    asker = function() return gen_server.start_link(asker) end,
    journal = function() return gen_server.start_link(journal) end,
    plain = function() return process.spawn_link(function() while true do hear(process.receive()) end end) end,
  }
  setup(function() package.loaded["spec.readers"] = starts end)
  teardown(function() package.loaded["spec.readers"] = nil end)

  for who, start in pairs {
    ["a server"] = { "reader", { false } }, ["a server that traps exits"] = { "reader", { true } },
    ["a server that calls another child for it"] = { "asker" }, ["a process of one's own"] = { "plain" },
  } do
    it("is read to the end by " .. who, inside(function()
      heard = {}
      local hub = assert(phub.start_link { hub_id = "house" })
      assert(assert(hub:start_children({
        { id = "journal", start = { "spec.readers", "journal" } },
        { id = "r", start = { "spec.readers", table.unpack(start) } },
      }, { awaitable = true })):await():format())
      local lines = {}
      for i = 1, LINES do
        lines[i] = i
        assert(hub[start[1] == "plain" and "send" or "cast"](hub, "r", i))
      end
      assert(hub:stop())
      assert.same(lines, heard)
    end))
  end

  it("is counted in the log if a child does not read it", function()
    local p = os_process.lua [[
      local phub = require "phub"
      package.loaded.idle = { start = function() return phub.process.spawn_link(phub.process.sleep, math.huge) end }
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "h" })
        local spec = { id = "c", start = { "idle", "start" }, shutdown = 100 }
        assert(hub:start_child(spec, { awaitable = true })):await()
        for i = 1, 3 do assert(hub:cast("c", i)) end
        assert(hub:stop())
      end) ]]
    assert.same({ code = 0 }, p:wait())
    assert.matches("hub h: 3 messages to its children were not read in time\n$", p.errors)
    os_process.finish()
  end)
end)
