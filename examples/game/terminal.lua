-- Plays game.lua in a terminal. It needs any Lua from 5.1 on, LuaSocket and dkjson:
--
--   lua5.4 examples/game/terminal.lua NAME [localhost:8080]
local here = arg[0]:match "^(.*/)" or "./"
package.path = here .. "../../lua/?.lua;" .. here .. "../clients/?.lua;" .. package.path
local json, socket = require "dkjson", require "socket"

local DISCS = { [0] = "\27[2m·\27[0m", "\27[31m●\27[0m", "\27[33m●\27[0m" }
local ENDINGS = {
  line = "four in a row", draw = "the board is full", resigned = "by resignation", left = "by absence",
  time = "on time",
}
local REASONS = {
  not_your_turn = "It is not your turn.", no_room = "That column is full.", playing = "Finish your match first.",
  invalid = "That message is too long: the limit is 400 bytes.",
}
local CONNECT_SECONDS = 3 -- for the first connection, before the server counts as unreachable
local HELP = "Type 1 to 7 to drop a disc, or text to chat. The commands are /play, /resign, /help and /quit."

-- The interpreter turns Ctrl-C into an error. Any other error keeps its traceback.
local function interruptible(action)
  local ok, result = xpcall(action, debug.traceback)
  if ok then return result end
  if not tostring(result):find "^[^\n]*interrupted!" then error(result, 0) end
  io.write "\n"
  os.exit(130)
end

local address = (arg[2] or "localhost:8080"):gsub("^http://", ""):gsub("^ws://", ""):gsub("/+$", "")
local body = interruptible(function()
  local text, status = nil, "only http:// is supported"
  if not address:find "://" then
    text, status = require "socket.http".request("http://" .. address .. "/guest", arg[1] or "Guest")
  end
  if status == 200 then return text end
  io.stderr:write("cannot join at ", address, ": ", text or status, "\n")
  os.exit(1)
end)
local guest = json.decode(body) --[[@as { user: string, token?: string }]]
local screen, is_stale = { leaders = {} }, true

local function set(field, value) screen[field], is_stale = value, true end

local client = require "phub_client".connect {
  url = "ws://" .. address, token = guest.token, user = not guest.token and guest.user or nil,
  json = json, open = require "luasocket_open", now = socket.gettime,
  on_error = function(err) set("notice", REASONS[err.reason] or err.message) end,
}
local lobby, ranking = client:actor("lobby", "main"), client:actor("ranking", "main")
local match, stop_watching

lobby:watch { on_view = function(view) set("is_waiting", view and view.is_waiting) end }
ranking:watch { on_view = function(view)
  set("leaders", view and view.leaders or {})
  ranking:call("mine", nil, function(mine) set("mine", mine) end)
end }
client:actor("player", guest.user):watch { on_view = function(view)
  if not view then return end
  if stop_watching then stop_watching() end
  match = client:actor("match", view.match)
  stop_watching = match:watch { on_view = function(state) set("match", state) end }
end }
lobby:call "play"

-- Other players' text must not control the terminal.
local function plain(text) return (text:gsub("%c", " "):gsub("\194[\128-\159]", " ")) end
local function name_of(user) return plain(user:match "^(.*)#" or user) end

local function status_of(state)
  if not screen.is_connected then
    return screen.is_connected == nil and "Connecting..." or "The server is unreachable. Trying again..."
  end
  if screen.is_waiting then return "Waiting for an opponent..." end
  if not state then return "/play finds an opponent." end
  local seat, result = state.players[1] == guest.user and 1 or 2, state.result
  if result then
    local outcome = not result.winner and "Nobody wins" or result.winner == seat and "You win" or "You lose"
    return ("%s: %s. /play starts another match."):format(outcome, ENDINGS[result.reason])
  end
  return state.turn == seat and "Your turn." or state.away[3 - seat] and "Your opponent is away..." or "Their turn."
end

local function draw()
  local state, lines = screen.match, { "\27[H\27[2J\27[1mFour in a row\27[0m", "" }
  local function add(...) lines[#lines + 1] = string.format(...) end
  if state then
    add("%s %s   %s %s\n\n  1 2 3 4 5 6 7", DISCS[1], name_of(state.players[1]), DISCS[2], name_of(state.players[2]))
    for row = 6, 1, -1 do
      local discs = {}
      for column = 1, 7 do discs[column] = DISCS[state.columns[column][row] or 0] end
      add("  %s", table.concat(discs, " "))
    end
    add ""
    for i = math.max(#state.chat - 3, 1), #state.chat do
      add("%s %s", DISCS[state.chat[i].seat], plain(state.chat[i].text))
    end
  end
  for i = 1, math.min(#screen.leaders, 3) do add("%3d  %s", screen.leaders[i].wins, name_of(screen.leaders[i].user)) end
  if screen.mine then add("Your wins: %d. Your rank: %d.", screen.mine.wins, screen.mine.rank) end
  add("\n%s %s\nType a column, a message, /resign, /help or /quit.", status_of(state), screen.notice or "")
  io.write(table.concat(lines, "\n"), "\n> ")
  io.flush()
end

local function obey(line)
  set("notice", nil)
  if line == "/play" then return lobby:call "play" end
  if line == "" then return end
  if line:find "^/" and line ~= "/resign" then return set("notice", HELP) end
  if not match then return set("notice", "You have no opponent yet.") end
  if line == "/resign" then return match:call "resign" end
  if line:find "^[1-7]$" then return match:call("drop", { column = tonumber(line) }) end
  if line:find "^%-?%d+$" then return set("notice", "Choose a column from 1 to 7.") end
  match:call("say", { text = line })
end

-- The client takes any error in its socket for a broken connection. Lua raises Ctrl-C only outside coroutines, so the
-- client cannot catch it here. LuaJIT differs, and on rare occasions needs a second Ctrl-C.
local update = coroutine.wrap(function()
  while true do
    client:update()
    coroutine.yield()
  end
end)

local keyboard = { getfd = function() return 0 end }
io.stdin:setvbuf "no"
interruptible(function()
  local notice_at = socket.gettime() + CONNECT_SECONDS
  while true do
    update()
    local is_connected = client:is_connected()
    if is_connected then notice_at = 0 end
    if is_connected ~= screen.is_connected and socket.gettime() >= notice_at then set("is_connected", is_connected) end
    if is_stale then draw() end
    is_stale = false
    if socket.select({ keyboard }, nil, 0.02)[1] then
      local line = (io.read() or "/quit"):match "^%s*(.-)%s*$"
      if line == "/quit" then break end
      obey(line)
    end
  end
end)
client:close()
