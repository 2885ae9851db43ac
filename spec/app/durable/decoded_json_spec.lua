-- Tables from JSON libraries, in calls with keys and in tasks.
local phub = require "phub"
local deployed_task = require "spec.app.support.deployed_task"
local old_rules = require "spec.app.support.old_rules"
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

  for name, case in pairs {
    ["stays one"] = { text = "{}{}" },
    ["is what 0.9.0 makes of it, to the end of a run that follows the rules of that release"] = {
      members = old_rules.code(9), text = "[][]",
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
