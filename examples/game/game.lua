-- Four in a row, with matchmaking, chat and a leaderboard. Start it, and open http://localhost:8080 in two windows:
--
--   phub serve examples/game/game.lua --static examples/game/public --trust-local
--
-- terminal.lua is another client. A player who stays away from a match, or does not move, loses it.
local actor = require "phub.actor"
local crypto = require "phub.crypto"
local gateway = require "phub.gateway"

local COLUMNS, ROWS, LINE = 7, 6, 4
local ABSENCE_MS, MOVE_MS, KEEP_MS = 20000, 120000, 3600000
local SHOWN_LINES, SHOWN_LEADERS, SESSION_SECONDS = 30, 10, 30 * 86400

local function everybody() return true end

-- ---- the leaderboard -------------------------------------------------------------------------------

local Ranking = actor("ranking", {
  state = { leaders = {}, players_with = {} }, -- players_with[n] counts those who have at least n wins
  rows = { wins = {} },
  reads = { "mine" },
  public = { mine = "" },
  view = function(self) return { leaders = self.leaders, games = self.games } end,
  allow = function(_, name) return name == "main" end,
})

---@param user string
function Ranking:add_win(user)
  local wins = (actor.rows "wins":get(user) or 0) + 1
  actor.rows "wins":put(user, wins)
  self.players_with[wins], self.games = (self.players_with[wins] or 0) + 1, (self.games or 0) + 1
  local leaders = {}
  for _, leader in ipairs(self.leaders) do
    if leader.user ~= user then table.insert(leaders, leader) end
  end
  table.insert(leaders, { user = user, wins = wins })
  table.sort(leaders, function(a, b) return a.wins > b.wins end)
  leaders[SHOWN_LEADERS + 1] = nil
  self.leaders = leaders
end

function Ranking:mine()
  local wins = actor.rows "wins":get(actor.caller() or "") or 0
  return { wins = wins, rank = (self.players_with[wins + 1] or 0) + 1 }
end

-- ---- matches ---------------------------------------------------------------------------------------

---@param match table
---@param user? string
---@return integer? seat  1 or 2
local function seat_of(match, user) return match.players[1] == user and 1 or match.players[2] == user and 2 or nil end

local Match = actor("match", {
  state = { chat = {}, away = { true, true } },
  created_by = { "start" },
  reads = { "is_running" },
  presence = { grace = 3000 },
  public = { drop = "column: integer", resign = "", say = "text: string", typing = "" },
  view = function(self, user) return (not user or seat_of(self, user.sub)) and self or nil end,
  allow = everybody,
})

---@param players string[]
function Match:start(players)
  self.players, self.columns, self.turn = players, {}, 1
  for column = 1, COLUMNS do self.columns[column] = {} end -- the seats of its discs, from the bottom
  for seat = 1, 2 do actor.after(ABSENCE_MS, "forfeit", seat) end
  actor.after(MOVE_MS, "time_out")
end

function Match:is_running() return self.turn ~= nil end

--- The longest line of equal discs through this one.
---@param columns integer[][]
---@param column integer
---@return integer[][]
local function line_through(columns, column)
  local row, longest = #columns[column], {}
  for _, step in ipairs { { 1, 0 }, { 0, 1 }, { 1, 1 }, { 1, -1 } } do
    local line = { { column, row } }
    for sign = -1, 1, 2 do
      for distance = sign, sign * (LINE - 1), sign do
        local x, y = column + step[1] * distance, row + step[2] * distance
        if not columns[x] or columns[x][y] ~= columns[column][row] then break end
        table.insert(line, { x, y })
      end
    end
    if #line > #longest then longest = line end
  end
  return longest
end

---@param column integer
function Match:drop(column)
  local seat, discs = seat_of(self, actor.caller()), self.columns[column]
  if not seat or seat ~= self.turn then return nil, "not_your_turn" end
  if not discs or #discs == ROWS then return nil, "no_room" end
  table.insert(discs, seat)
  self.turn, self.moves = 3 - seat, (self.moves or 0) + 1
  actor.after(MOVE_MS, "time_out") -- replaces the earlier timer
  local line = line_through(self.columns, column)
  if #line >= LINE then return self:finish("line", seat, line) end
  if self.moves == COLUMNS * ROWS then self:finish "draw" end
end

---@param reason string
---@param winner? integer
---@param line? integer[][]
function Match:finish(reason, winner, line)
  if not self.turn then return end
  self.turn, self.result = nil, { reason = reason, winner = winner, line = line }
  if winner then Ranking("main", { cast = true }):add_win(self.players[winner]) end
  actor.after(KEEP_MS, "remove")
end

function Match:resign()
  local seat = seat_of(self, actor.caller())
  if not seat then return nil, "not_a_player" end
  self:finish("resigned", 3 - seat)
end

---@param seat integer
function Match:forfeit(seat) self:finish("left", not self.away[3 - seat] and 3 - seat or nil) end

function Match:time_out() self:finish("time", self.turn and 3 - self.turn) end

function Match.remove() actor.delete() end

-- Only the two players have a view, so nobody else joins or leaves.
---@param user string
function Match:joined(user)
  local seat = assert(seat_of(self, user))
  self.away[seat] = false
  actor.cancel("forfeit", seat)
end

---@param user string
function Match:left(user)
  local seat = assert(seat_of(self, user))
  self.away[seat] = true
  actor.after(ABSENCE_MS, "forfeit", seat)
end

---@param text string
function Match:say(text)
  local seat = seat_of(self, actor.caller())
  if not seat then return nil, "not_a_player" end
  if #text == 0 or #text > 400 then return nil, "invalid" end
  table.insert(self.chat, { seat = seat, text = text })
  if #self.chat > SHOWN_LINES then table.remove(self.chat, 1) end
end

function Match:typing()
  local seat = seat_of(self, actor.caller())
  if seat then actor.emit("typing", nil, { to = self.players[3 - seat] }) end
end

-- ---- matchmaking -----------------------------------------------------------------------------------

local Player = actor("player", {
  reads = { "current" },
  view = function(self) return { match = self.match } end,
  allow = function(user, name) return user.sub == name end,
})

---@param match string
function Player:enter(match) self.match = match end

function Player:current() return self.match end

local Lobby = actor("lobby", {
  state = { matches = 0 },
  presence = { grace = 3000 },
  public = { play = "" },
  view = function(self, user) return { is_waiting = user ~= nil and self.waiting == user.sub } end,
  allow = function(_, name) return name == "main" end,
})

function Lobby:play()
  local user = actor.caller()
  if not user then return nil, "not_a_player" end
  local current = Player(user):current()
  if current and Match(current):is_running() then return nil, "playing" end
  if not self.waiting or self.waiting == user then
    self.waiting = user
    return
  end
  local players = { self.waiting, user }
  self.waiting, self.matches = nil, self.matches + 1
  assert(Match(self.matches):start(players))
  for _, player in ipairs(players) do Player(player, { cast = true }):enter(tostring(self.matches)) end
end

function Lobby.joined() end

---@param user string
function Lobby:left(user)
  if self.waiting == user then self.waiting = nil end
end

-- Every visitor is a new guest, whose random suffix nobody else can claim. Without a secret there are no tokens.
gateway.route("POST /guest", function(request)
  local name = request.body
  if #name == 0 or #name > 60 or not utf8.len(name) or name:find "%c" then
    return { status = 400, body = "Choose a name of up to 60 bytes." }
  end
  local user = name .. "#" .. crypto.hex(crypto.random(8))
  return { json = { user = user, token = gateway.token { sub = user, exp = os.time() + SESSION_SECONDS } } }
end)
