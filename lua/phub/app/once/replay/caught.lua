-- The errors that the running callback or reader has caught. `return pcall(f)` looks like `return false, reason`, but
-- the text of an error may have a secret. lua/src/preempt/coroutine.c reports each catch.
local contexts = require "phub.app.once.base.context"
local core = require "phub.core"

local caught = {}

local KEPT = 64 -- the latest ones, since a task may catch errors for months
local LEAST_PART_BYTES = 8 -- a shorter text may be a part of another one by chance

---@type table<table, { count: integer, [integer]: any }>  by run or reader
local lists = setmetatable({}, { __mode = "k" })

---@return table?
local function catcher()
  local self = core.once_instance(core.self())
  return contexts.subject "reader" or self and self.run
end

--- Notes an error for the calling code.
---@param err any
function caught.add(err)
  local owner = catcher()
  if not owner then return end
  local list = lists[owner] or { count = 0 }
  lists[owner] = list
  list[list.count % KEPT + 1] = err
  list.count = list.count + 1
end

-- What a program gets from the error by `err.message` or `tostring`.
---@param err any
---@return string?
local function text_of(err)
  if type(err) == "string" then return err end
  local message = type(err) == "table" and rawget(err, "message")
  if type(message) == "string" then return message end
  local metatable = debug.getmetatable(err)
  if not (metatable and rawget(metatable, "__tostring")) then return nil end
  local ok, text = pcall(tostring, err)
  return ok and text or nil
end

---@param value any
---@param err any
---@return boolean
local function shows(value, err)
  if rawequal(value, err) then return true end
  local text = type(value) == "string" and text_of(err)
  if not text then return false end
  return value == text or #text >= LEAST_PART_BYTES and value:find(text, 1, true) ~= nil
end

--- True if the value is a caught error, or a text that contains one. Lua's "FILE.lua:LINE: " also gives an error away
--- that a library has caught with the original pcall.
---@param value any  not nil
---@return boolean
function caught.is_error(value)
  local list = lists[catcher()]
  for i = 1, list and math.min(list.count, KEPT) or 0 do
    if shows(value, list[i]) then return true end
  end
  return type(value) == "string" and value:find "%.lua:%d+: " ~= nil
end

--- Notes the caught texts that occur in a step's results or patch, for a replay that gets those without catching them.
---@param outcome phub.once.outcome
function caught.record(outcome)
  local list = lists[catcher()]
  if not list then return end
  local packed = (outcome.reply or "") .. (outcome.patch and core.once_pack(outcome.patch, "patch") or "")
  local texts = {}
  for i = 1, math.min(list.count, KEPT) do
    local text = text_of(list[i])
    if text and packed:find(text, 1, true) then table.insert(texts, text) end
  end
  outcome.caught = texts[1] and texts
end

--- For a step whose function has not run in this attempt.
---@param outcome phub.once.outcome
function caught.replay(outcome)
  for _, text in ipairs(outcome.caught or {}) do caught.add(text) end
end

return caught
