-- JSON libraries label their tables with metatables.
local phub = require "phub"
local deployed_task = require "spec.support.deployed_task"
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

it("a keyed call with an empty object repeats one in which 0.9.0 has taken it for a list", function()
  local cluster <close> = testing.cluster { nodes = 1, setup = setup }
  cluster[1]:run(function()
    local spec = { id = "a", start = { "note", "start" }, durable = true }
    local function keyed(message) return phub.call("notes", spec, message, { key = "k" }) end
    local decode = require "dkjson".decode
    assert(keyed { text = "[1]", options = { {} } })
    assert(phub.call("notes", spec, { text = "[2]" }))
    assert(assert(keyed((decode '{"text": "[1]", "options": [{}]}')))[1] == 1)
    assert(select(2, keyed((decode '{"text": "[3]", "options": [{}]}'))).code == "key_reused")
  end)
end)

describe("an empty object in a task", function()
  local BODY = [[
    local dkjson, json = require "dkjson", require "phub.json"
    send(json.encode((dkjson.decode "{}")) .. dkjson.encode((json.decode "{}")))
    sleep(10 * MINUTE)
    send "end"
  ]]
  local BESIDE_0_9 = 'require "phub.internal.release".expects_members_before = function() return true end'

  for name, case in pairs {
    ["stays one"] = { text = "{}{}" },
    ["is what 0.9.0 makes of it, to the end of a run that such a node might have replayed"] = {
      members = BESIDE_0_9, text = "[][]",
    },
  } do
    it(name, function()
      local task <close> = deployed_task.begin(BODY, { members = case.members })
      task:deploy(2, BODY)
      assert.is_nil(task:journal().error)
      assert.equal(case.text .. "@0 end@10", task:effects_at(20))
    end)
  end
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
