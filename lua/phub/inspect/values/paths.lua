-- Paths to the parts of a value, such as state.players["ann lee"][3]. No metamethod runs.
local core = require "phub.core"

local paths = {}

local next = core.unordered_next

local MAX_KEY_BYTES = 200
local DIGEST_BYTES = 6
local STEPS_PER_TURN = 20000
local KEY_OF = "key of "

--- A long string is written with a digest, and a table or a function with its address.
---@param key any
---@return string
function paths.key_text(key)
  local kind = type(key)
  if kind == "string" and #key <= MAX_KEY_BYTES then return core.whole_text(key) end
  if kind == "string" then
    return ("<%d bytes %s>"):format(#key, core.hex_encode(core.hmac_sha256("key", key):sub(1, DIGEST_BYTES)))
  end
  if math.type(key) == "float" then return ("%.17g"):format(key) end
  if kind == "number" or kind == "boolean" or core.is_pid(key) or core.is_ref(key) then return core.text(key) end
  return ("%s: %p"):format(kind, key)
end

---@param key any
---@return boolean
function paths.is_name(key)
  return type(key) == "string" and #key <= MAX_KEY_BYTES and key:find "^[A-Za-z_][A-Za-z0-9_]*$" ~= nil
end

---@param path string
---@param key any
---@return string
function paths.join(path, key)
  if paths.is_name(key) then return path .. "." .. key end
  return ("%s[%s]"):format(path, paths.key_text(key))
end

--- The path that leads to a key itself, rather than to its value.
---@param path string
---@param key any
---@return string
function paths.of_key(path, key) return ("%s[%s%s]"):format(path, KEY_OF, paths.key_text(key)) end

---@class phub.paths.step
---@field key? any
---@field text? string  of a key that cannot be written as a literal

local BOOLEANS = { ["true"] = true, ["false"] = false }

-- The end of the string literal that begins at `at`.
---@return integer?
local function closing_quote(text, at)
  local quote = text:sub(at, at)
  local i = at + 1
  while i <= #text do
    local char = text:sub(i, i)
    if char == quote then return i end
    i = i + (char == "\\" and 2 or 1)
  end
end

---@return phub.paths.step?
---@return integer? next
local function parse_step(text, at)
  local name, after = text:match("^%.([^.[]+)()", at)
  if name then return { key = name:find "^%d+$" and math.tointeger(tonumber(name)) or name }, after end
  if text:find("^%[[\"']", at) then
    local last = closing_quote(text, at + 1)
    local literal = last and text:sub(last + 1, last + 1) == "]" and
      load("return " .. text:sub(at + 1, last), "", "t", {})
    if not literal then return nil end
    return { key = literal() }, last + 2
  end
  name, after = text:match("^%[([^]]+)%]()", at)
  if not name then return nil end
  local key = tonumber(name) or BOOLEANS[name]
  return key == nil and { text = name } or { key = key }, after
end

---@param text string
---@return phub.paths.step[]?  nil: the text is no path
function paths.parse(text)
  if not text:find "^[.[]" then text = "." .. text end
  local steps = {}
  local at = 1 ---@type integer?
  while at <= #text do
    local step
    step, at = parse_step(text, at)
    if not step then return nil end
    table.insert(steps, step)
  end
  return steps
end

--- Passes the keys of a table to `is_last` until that returns true, while other processes take their turns.
---@param value table
---@param is_last fun(key: any): boolean
---@return boolean  false: the table has changed so that the traversal cannot go on
function paths.traverse(value, is_last)
  return (pcall(function()
    local steps = 0
    for key in next, value do
      if is_last(key) then return end
      steps = steps + 1
      if steps % STEPS_PER_TURN == 0 then core.yield() end
    end
  end))
end

---@param value table
---@param text string
---@return any
local function find_key(value, text)
  local found
  paths.traverse(value, function(key)
    if key == text or paths.key_text(key) == text then found = key end
    return found ~= nil
  end)
  return found
end

--- The part of a value to which the steps lead.
---@param value any
---@param path string  of that value
---@param steps phub.paths.step[]
---@return any
---@return string  its path, or what is wrong if the part is nil
function paths.follow(value, path, steps)
  for _, step in ipairs(steps) do
    if type(value) ~= "table" then return nil, ("%s is a %s, and no table"):format(path, type(value)) end
    local key = step.key
    local key_text = step.text and step.text:match("^" .. KEY_OF .. "(.+)")
    local own_key = key_text and find_key(value, key_text)
    if step.text then key = own_key or find_key(value, step.text) end
    if key == nil or rawget(value, key) == nil then
      return nil, ("%s has no key %s"):format(path, step.text or paths.key_text(key))
    end
    value = own_key or rawget(value, key)
    path = (own_key and paths.of_key or paths.join)(path, key)
  end
  return value, path
end

return paths
