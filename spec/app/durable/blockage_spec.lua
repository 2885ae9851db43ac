-- The words for a wait reach a call with a key too.
local phub = require "phub"
local folders = require "spec.support.folders"
local simulated_command = require "spec.support.simulated_command"

local fixture = assert(loadfile("spec/durable/blockage_fixture.lua", "t", _ENV))()
local on = fixture.on
local start = fixture.start
local open_at = fixture.open_at
local words_of = fixture.words_of

after_each(folders.remove)

describe("after a crash of one of two nodes", function()
  local cluster, words

  local function crash(options)
    cluster = start(2, options)
    open_at(cluster[1], "here", "durable")
    open_at(cluster[1], "saves", "process.save")
    open_at(cluster[2], "there", "durable")
    assert(on(cluster[1], "order", "plain", "plain", "first"))
    cluster[2]:kill()
    cluster:sleep(5000)
    words = words_of(cluster[1])
  end
  after_each(function() cluster:close() end)

  it("calls with a key, starts, stops, restarts and `phub why` get them", function()
    crash()
    local texts = cluster[1]:run(function()
      local spec, awaitable = require "spec.support.books".spec("new", "durable"), { awaitable = true }
      return {
        key = tostring(select(2, phub.call("h", "there", "late", { key = "k" }))),
        start = tostring(select(2, phub.start_result.format(phub.start_child("h", spec, awaitable):await()))),
        restart = tostring(select(2, phub.restart_child("h", "there", { timeout = 1000 }))),
        stop = phub.stop_child("h", "here", awaitable):await().errors[1].message or "no message",
      }
    end)
    texts.why = select(2, simulated_command(cluster[1], { "why", "there" }))
    for request, text in pairs(texts) do assert(text:find(words, 1, true), request .. ": " .. text) end
  end)
end)
