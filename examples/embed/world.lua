-- The script of server.c, which begins with the instructions. Each player is a child of a hub.
local phub = require "phub"
local name, other = ...

---@type fun(text: string)
local announce = rawget(_G, "announce") -- a function of server.c

local player = {}

function player.start() return phub.gen_server.start_link(player) end

function player.init() return { score = 0 } end

function player.handle_call(state, points)
  state.score = state.score + points
  return state.score
end

package.loaded.player = player

assert(phub.node.start { name = name .. "@127.0.0.1", join = { other } })
local hub = assert(phub.start_link {
  hub_id = "players",
  migration_strategy = phub.strategy.migration.hot_swap { handover = true },
})

local world = {}
local unread = "" -- the beginning of a line
local news = {} ---@type string[]  for the next frame

---@param id string
---@param points integer
local function score(id, points)
  local total, err = hub:call({ id = id, start = { "player", "start" } }, points)
  table.insert(news, total and ("%s has %d points"):format(id, total) or ("%s: %s"):format(id, err))
end

--- A call waits, so it gets a process, and the server's loop goes on.
---@param bytes string
function world.input(bytes)
  local lines
  lines, unread = (unread .. bytes):match "^(.-)([^\n]*)$"
  for line in lines:gmatch "[^\n]+" do
    local id, points = line:match "^(%w+) (%d%d?%d?)$"
    if id then
      phub.process.spawn(score, id, tonumber(points))
    else
      announce "type a name and up to 999 points"
    end
  end
end

function world.frame()
  for _, text in ipairs(news) do announce(text) end
  news = {}
end

announce(phub.node.self() .. " is ready")
return world
