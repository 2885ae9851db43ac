-- A task may pass the text of an error on, and its replay has to get the same text.
local deployed_task = require "spec.app.support.deployed_task"
local old_rules = require "spec.app.support.old_rules"

local BODY = [[
  local json = require "phub.json"
  send(select(2, json.decode '{"a" sesame}').message)
  send(select(2, json.decode('{"sesame4711":[null]}', { null = false })).message)
  send(select(2, json.encode { ["open sesame"] = print }).message)
  send(select(2, pcall(Job, "j", { timeout = "sesame" })))
  send(select(2, pcall(require "phub.crypto".random, "sesame")))
  send(select(2, require "phub.app.cron".new("sesame * * * *", "UTC")))
  send(select(2, require "phub.app.cron".new("@daily", "Open/sesame")))
  sleep(10 * MINUTE)
  send "end"
]]

-- The errors of 0.9.0 quote, and note nothing.
local AS_0_9 = [[
  require "phub.core".show_values()
  require "phub.core".set_error_quoting(nil)
]] .. old_rules.code(9)
local DEV = 'require "phub.core".show_values()'

local function quotes(text) return select(2, text:gsub("sesame", "")) end

describe("the text of an error", function()
  for name, case in pairs {
    ["has no data, also in a replay"] = { quotes = 0 },
    ["stays as it was in a run that 0.9.0 has begun"] = { first = AS_0_9, quotes = 7 },
    ["is that of 0.9.0 in a run that follows the rules of that release"] = { first = old_rules.code(9), quotes = 7 },
    ["stays without data in a replay with --dev"] = { second = DEV, quotes = 0 },
  } do
    it(name, function()
      local task <close> = deployed_task.begin(BODY, { members = case.first })
      task:deploy(2, BODY, case.second)
      assert.is_nil(task:journal().error)
      local effects = task:effects_at(20)
      assert.matches(" end@10$", effects)
      assert.equal(case.quotes, quotes(effects))
    end)
  end
end)
