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

it("an empty object stays one between dkjson and phub.json, in messages and in saved states", function()
  local TEXT = '{"options":[{},[]]}'
  local function encode()
    local spec = { id = "a", start = { "note", "start" }, durable = true }
    local copy = phub.call("notes", spec, {})
    return require "dkjson".encode(copy), (phub.json.encode(copy))
  end
  local cluster <close> = testing.cluster { nodes = 2, setup = setup }
  cluster[1]:run(call, require "dkjson".encode { text = TEXT })
  for _, node in ipairs(cluster) do
    for _, asker in ipairs(cluster) do assert.same({ TEXT, TEXT }, { asker:run(encode) }) end
    node:stop()
    node:start()
    cluster:settle()
  end
  assert.equal(TEXT, require "dkjson".encode((phub.json.decode(TEXT))))
end)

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
