-- Clients that watch: live views and readers, events and presence.
local actor = require "phub.actor"
local Stream = require "spec.app.year.world.stream"

local LONGEST_WAIT_MS = 200000
local STRANGER = "stranger"

-- Reads the stream until the condition holds, as it must if the cluster and the stream's node have to serve.
-- False if the stream has ended, or if faults have lasted.
local function follow(event, stream, what, on_message, condition)
  local began = event:now()
  while stream.is_open and not condition() do
    local is_overdue = event:punctual_since(began) > event:patience() and not event.faults:affected()[stream.node]
    if is_overdue then event.life:fail("progress: a watcher of event %d lacks %s", event.number, what) end
    if event:now() > began + LONGEST_WAIT_MS then return false end
    for _, message in ipairs(stream:take()) do on_message(message) end
  end
  return condition()
end

-- ---- Views and events

local function judge_event(event, seen, message)
  local id, position = message.data.id, message.data.position
  event:check(message.event == "news", "safety: a watcher has got the event %s of %s", message.event, id)
  local is_shown = seen.log and seen.log[position] == "<" .. id .. ">"
  event:check(is_shown, "safety: the event of %s has come before its view", id)
  event:check(not seen.ids[id], "safety: the event of %s has come twice", id)
  event:check(position > seen.position, "safety: the event of %s has come out of order", id)
  seen.ids[id] = true
  seen.position = position
end

local function judge_message(event, account, seen, message)
  if message.missed then
    seen.has_gap = true
  elseif message.event then
    judge_event(event, seen, message)
  elseif not message.error then
    local log = { table.unpack(message.view and message.view.log or {}) }
    event.life.ledger:judge(event, account, log, seen.log or {})
    seen.log = log
  end
end

local function watch_account(event, given, node)
  local ledger, seen = event.life.ledger, { ids = {}, position = 0 }
  local function on_message(message) judge_message(event, given.account, seen, message) end
  local stream <close> = Stream.new(event, node)
  stream:open { actor = "account/" .. given.account, user = "watcher " .. event.number }
  if not follow(event, stream, "its first view", on_message, function() return seen.log end) then
    return nil, "it has no view"
  end
  event:await_change(given.ms)
  local ids = {}
  event:in_parallel(given.count, function(i, id)
    event:sleep(i * given.pause)
    if ledger:call(event, given.account, "announce", id) then table.insert(ids, id) end
  end)
  local length = #(ledger:call(event, given.account, "note", tostring(event.number)) or {})
  follow(event, stream, "the latest view", on_message, function() return #seen.log >= length end)
  for _, id in ipairs(ids) do
    follow(event, stream, "the event of " .. id, on_message, function() return seen.ids[id] or seen.has_gap end)
  end
  event:check(stream.is_open or not event:is_undisturbed(), "progress: a stream has ended without a fault")
  return true
end

-- ---- Presence

local function declare_room(app)
  local Room = actor("room", {
    state = { users = {}, visits = 0 },
    presence = { grace = 1000 },
    reads = { "read" },
    view = function(state, user) return user.sub ~= STRANGER and state end,
    allow = function() return true end,
    sleep_after = app.settings.sleep_after,
  })
  function Room:open() self.is_open = true end
  function Room:read() return { users = self.users, visits = self.visits, mistake = self.mistake } end
  function Room:joined(user)
    app.pass(actor.name())
    if self.users[user] or user == STRANGER then self.mistake = user .. " has joined" end
    self.users[user] = true
    self.visits = self.visits + 1
    actor.emit("joined", user)
  end
  function Room:left(user)
    app.pass(actor.name())
    if not self.users[user] then self.mistake = user .. " has left" end
    self.users[user] = nil
  end
end

local function visit(event, node, user, ms)
  local is_present = false
  local function on_message(message)
    local is_revealing = message.event or message.view
    event:check(user ~= STRANGER or not is_revealing, "safety: a stranger sees room %d", event.number)
    if message.view then is_present = message.view.users[user] end
  end
  local function is_right() return is_present or user == STRANGER end
  local stream <close> = Stream.new(event, node)
  stream:open { actor = "room/" .. event.number, user = user }
  if not follow(event, stream, "its presence", on_message, is_right) then return nil, "the user has not joined" end
  event:sleep(ms)
  for _, message in ipairs(stream:take(0)) do on_message(message) end
  follow(event, stream, "its presence", on_message, is_right)
  return true
end

local function run_presence(event, given)
  local id, users = "room:" .. event.number, { STRANGER, "ann", "ann", "bob" }
  event:call(id, nil, "open")
  event:in_parallel(#users, function(i)
    event:persist("a visit", function(node) return visit(event, node, users[i], i * given.ms // #users) end)
  end)
  local room = event:poll("the leaving of the users of " .. id, function()
    local read = event:call(id, nil, "read")
    return not next(read.users) and read
  end)
  event:check(not room.mistake, "safety: in %s, %s out of turn", id, room.mistake)
  event:check(room.visits == 2 or not event:is_undisturbed(), "safety: %s has had %d visits", id, room.visits)
end

-- ---- Readers. Each commit adds a line, and makes the other of two users the only guest.

local OWNER = "owner"

local function guest_at(length) return length % 2 == 0 and "ann" or "bob" end

local function may_see(user, length) return user == OWNER or user == guest_at(length) end

local function declare_board(app)
  local Board = actor("board", {
    state = { length = 0 },
    rows = { lines = {} },
    reads = { "page" },
    public = { page = "is_personal: boolean?" },
    allow = function(user, _, _, self) return may_see(user.sub, self.length) end,
    sleep_after = app.settings.sleep_after,
  })
  -- The line differs in each attempt, so an uncommitted one cannot pass for the final one.
  function Board:write(position)
    app.pass(actor.name())
    if self.length == position - 1 then self.length = actor.rows "lines":append(math.random(1 << 30)) end
    return self:page()
  end
  function Board:page(is_personal)
    return { length = self.length, lines = actor.rows "lines":list(), user = is_personal and actor.caller() or nil }
  end
end

-- `seen.length` is the earliest commit that explains the user's messages so far, on all streams.
local function judge_page(event, board, seen, message)
  local page, user = message.view, seen.user
  seen.shown = page and page.length or message.error.code
  if seen.shown == "forbidden" then
    if may_see(user, seen.length) then seen.length = seen.length + 1 end
    event:check(user ~= OWNER and seen.length <= board.begun, "safety: a page is forbidden to %s without cause", user)
  elseif page then
    event:check(may_see(user, page.length), "safety: %s sees a page that its state forbids", user)
    event:check(page.length >= seen.length, "safety: a page has gone from %d back to %d", seen.length, page.length)
    event:check(#page.lines == page.length, "safety: a page mixes two commits")
    event:check((page.user or user) == user, "safety: %s sees the page of %s", user, page.user)
    seen.length = page.length
    table.insert(board.pages, page)
  end
end

local function watch_board(event, given, board, seen, node)
  local latest = may_see(seen.user, given.count) and given.count or "forbidden"
  local function on_message(message) judge_page(event, board, seen, message) end
  local stream <close> = Stream.new(event, node)
  seen.shown = nil
  stream:open { actor = ("/board/%d/page?is_personal=%s"):format(event.number, given.is_personal), user = seen.user }
  while stream.is_open and not board.writer.is_over do
    for _, message in ipairs(stream:take()) do on_message(message) end
  end
  if board.writer.is_over and not board.lines then return true end -- a loss has ended the writer
  local function has_latest() return board.lines and seen.shown == latest end
  return follow(event, stream, "the latest page", on_message, has_latest), "it lacks the latest page"
end

local function run_board(event, given)
  local id, board, users = "board:" .. event.number, { begun = 0, pages = {} }, { OWNER, "ann", "bob" }
  board.writer = event:spawn(function()
    local page
    for position = 1, given.count do
      event:sleep(event.random:pick { 0, 0, given.pause })
      board.begun = position
      page = event:call(id, nil, "write", position)
      event:check(page.length == position, "safety: %s has lost a line", id)
    end
    board.lines = page.lines
  end)
  event:in_parallel(#users, function(i)
    local seen = { user = users[i], length = 0 }
    event:persist("a watch", function(node) return watch_board(event, given, board, seen, node) end)
  end)
  for _, page in ipairs(board.lines and board.pages or {}) do
    for i, line in ipairs(page.lines) do
      event:check(line == board.lines[i], "safety: a page has shown an uncommitted line")
    end
  end
end

---@type year.entry[]
return {
  {
    name = "watches",
    has_only_actors = true,
    passes = 3,
    declare = function(app)
      function app.Account:announce(id)
        actor.emit("news", { id = id, position = #self:note(id) })
        actor.emit("for another user", { id = id }, { to = STRANGER })
        return self.log
      end
    end,
    draw = function(random, settings)
      return { account = random:between(1, settings.accounts), count = random:pick { 1, 2, 4 },
        pause = random:around { 2, 50, 1000 }, ms = random:around { 2, 5000, 30000 } }
    end,
    run = function(event, given)
      event:persist("a watch", function(node) return watch_account(event, given, node) end)
    end,
  },
  {
    name = "presence",
    rarity = 3,
    passes = 4,
    declare = declare_room,
    draw = function(random) return { ms = random:around { 100, 3000, 15000 } } end,
    run = run_presence,
  },
  {
    name = "live readers",
    has_only_actors = true,
    passes = 4,
    declare = declare_board,
    draw = function(random)
      return { count = random:pick { 4, 9 }, pause = random:around { 50, 1000, 5000 }, is_personal = random:one_in(2) }
    end,
    run = run_board,
  },
}
