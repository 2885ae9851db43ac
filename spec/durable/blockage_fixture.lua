-- What blockage_spec.lua shares with its counterpart in spec/app.
local testing = require "phub.testing"
local books = require "spec.support.books"
local operated = require "spec.support.operated"
local SEED = require "spec.support.seed"

local on = books.on

local function start(nodes, options, join)
  return testing.cluster { nodes = nodes, seed = SEED, timeout = 200000, node = { join = join },
    setup = { "spec.support.books", "start_hub", { options or {} } } }
end

local function assert_contains(part, text) assert.matches(part, text, 1, true) end

local function open_at(node, id, kind)
  assert(on(node, "order", id, kind, "first"))
  on(node, "fetch", id)
  node.cluster:settle()
end

-- Returns the words of the node's problem, which its log must have too.
local function words_of(node, kind)
  local _, list = operated.problems(node)
  for _, problem in ipairs(list) do
    if problem.kind == (kind or "missing_nodes") and table.concat(problem.nodes, " "):find(node.name, 1, true) then
      local words = problem.text .. ". " .. problem.advice
      assert_contains("hub h: " .. words, node.cluster:log())
      return words
    end
  end
  error "there is no such problem"
end

return { on = on, start = start, assert_contains = assert_contains, open_at = open_at, words_of = words_of }
