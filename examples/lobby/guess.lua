-- A lobby in which players chat and guess numbers, run as a child of the hub. It starts when the first player enters,
-- and keeps the points for good. If it is empty at the end of a round, the next round waits for a player.
local phub = require "phub"
local gen_server, topic = phub.gen_server, phub.topic

local ROUND = 60000 -- ms
local guess = {}

function guess.start(name) return gen_server.start_link(guess, name) end

local function new_round(state)
  state.number = math.random(100)
  gen_server.timer("round", ROUND)
end

function guess.init(name) return { name = name, points = {} } end

-- Builds an update for the players. `points` is nil if the points have not changed.
local function news(text, points)
  return { text = text, points = points, node = phub.node.self() }
end

local function tell(state, ...) topic.publish(state.name, news(...)) end

function guess.handle_call(state, message)
  if not state.number then new_round(state) end
  if message == "enter" then return news("I think of a number from 1 to 100. Which one?", state.points) end
  local player, number = message.player, tonumber(message.text)
  tell(state, player .. ": " .. message.text)
  if number == state.number then
    state.points[player] = (state.points[player] or 0) + 1
    tell(state, "Yes! A point for " .. player .. ". Now I think of another number.", state.points)
    new_round(state)
  elseif number then
    tell(state, number < state.number and "My number is larger." or "My number is smaller.")
  end
  return true
end

function guess.handle_info(state) -- { "timer", "round" }
  if next(topic.subscribers(state.name)) then
    tell(state, "Time is up, it was " .. state.number .. ". Now I think of another number.", state.points)
    new_round(state)
  else
    state.number = nil
  end
end

return guess
