-- JSON libraries label their tables with metatables.
local phub = require "phub"
local testing = require "phub.testing"

local function setup()
  local note = {}
  function note.start() return phub.gen_server.start_link(note) end
  function note.init() return {} end
  function note.handle_call(state, request)
    if request.text then state.saved = require "dkjson".decode(request.text) end
    return state.saved
  end
  package.loaded.note = note
  assert(phub.start_link { hub_id = "notes" })
end

local function call(text)
  local decode = require "dkjson".decode
  return assert(phub.call("notes", decode '{"id": "a", "start": ["note", "start"], "durable": true}', (decode(text))))
end

it("tables from dkjson serve as specs, messages, replies and durable states", function()
  local cluster <close> = testing.cluster { nodes = 2, setup = setup }
  for _, node in ipairs(cluster) do assert.same({ { 1 }, {} }, node:run(call, '{"text": "[[1], {}]"}')) end
  for _, node in ipairs(cluster) do
    node:stop()
    node:start()
    cluster:settle()
  end
  assert.same({ { 1 }, {} }, cluster[1]:run(call, "{}"))
end)
