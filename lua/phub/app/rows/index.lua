-- The keys of a collection in ascending order, as a list of blocks.
--
-- A clone shares its blocks with the original, and copies a block before it changes that block. So a method changes a
-- clone, while readers and a rehearsal keep the order of the last commit. An index that has been cloned never changes.
local core = require "phub.core"

local indexes = {}

---@class phub.rows.index
---@field blocks phub.rows.key[][]  none is empty
---@field own table<phub.rows.key[], true>  the blocks that no other index shares
local Index = {}
Index.__index = Index

local BLOCK = 512 -- keys; a fuller block is split

--- Integers come before strings, and strings are ordered by their bytes, whatever the locale.
---@type fun(a: phub.rows.key, b: phub.rows.key): boolean
local is_less = core.row_key_is_less

--- Takes keys in ascending order.
---@param keys phub.rows.key[]
---@return phub.rows.index
function indexes.new(keys)
  local blocks = {}
  for first = 1, #keys, BLOCK do
    blocks[#blocks + 1] = table.move(keys, first, math.min(first + BLOCK - 1, #keys), 1, {})
  end
  return setmetatable({ blocks = blocks, own = {} }, Index)
end

local function copy(list) return table.move(list, 1, #list, 1, {}) end

---@return phub.rows.index
function Index:clone() return setmetatable({ blocks = copy(self.blocks), own = {} }, Index) end

-- The position of the first key that is not less than `key`. If there is none, the position after the last block's end.
local function locate(blocks, key)
  local low, high = 1, #blocks
  while low < high do
    local middle = (low + high) // 2
    local block = blocks[middle]
    if is_less(block[#block], key) then low = middle + 1 else high = middle end
  end
  local block = blocks[low] or {}
  local first, last = 1, #block + 1
  while first < last do
    local middle = (first + last) // 2
    if is_less(block[middle], key) then first = middle + 1 else last = middle end
  end
  return low, first
end

local function own_block(self, number)
  local block = self.blocks[number] or {}
  if not self.own[block] then
    block = copy(block)
    self.blocks[number], self.own[block] = block, true
  end
  return block
end

--- Adds a key, unless the index has it.
---@param key phub.rows.key
function Index:insert(key)
  local number, at = locate(self.blocks, key)
  local block = own_block(self, number)
  if block[at] == key then return end
  table.insert(block, at, key)
  if #block <= BLOCK then return end
  local half = #block // 2
  self.blocks[number], self.own[block] = table.move(block, 1, half, 1, {}), nil
  table.insert(self.blocks, number + 1, table.move(block, half + 1, #block, 1, {}))
end

--- Removes a key, if the index has it.
---@param key phub.rows.key
function Index:remove(key)
  local number, at = locate(self.blocks, key)
  if not self.blocks[number] or self.blocks[number][at] ~= key then return end
  local block = own_block(self, number)
  table.remove(block, at)
  if not block[1] then self.own[table.remove(self.blocks, number)] = nil end
end

---@return phub.rows.key?
function Index:lowest() return self.blocks[1] and self.blocks[1][1] end

--- The first `count` keys from `from` on and below `below`.
---@param from? phub.rows.key
---@param below? phub.rows.key
---@param count integer
---@return phub.rows.key[]
function Index:first(from, below, count)
  local blocks, keys, number, at = self.blocks, {}, 1, 1
  if from then number, at = locate(blocks, from) end
  while #keys < count and blocks[number] do
    local key = blocks[number][at]
    if key and below and not is_less(key, below) then break end
    if key then keys[#keys + 1], at = key, at + 1 else number, at = number + 1, 1 end
  end
  return keys
end

--- The last `count` keys of that range, in ascending order.
---@param from? phub.rows.key
---@param below? phub.rows.key
---@param count integer
---@return phub.rows.key[]
function Index:last(from, below, count)
  local blocks, keys, number, at = self.blocks, {}, #self.blocks + 1, 1
  if below then number, at = locate(blocks, below) end
  while #keys < count and (at > 1 or number > 1) do
    if at == 1 then number, at = number - 1, #blocks[number - 1] + 1 end
    at = at - 1
    if from and is_less(blocks[number][at], from) then break end
    keys[#keys + 1] = blocks[number][at]
  end
  for i = 1, #keys // 2 do keys[i], keys[#keys + 1 - i] = keys[#keys + 1 - i], keys[i] end
  return keys
end

return indexes
