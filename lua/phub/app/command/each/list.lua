-- A list of actors in a nameless file, which takes no memory and ends with the command.
local core = require "phub.core"

local lists = {}

---@class phub.each.list
---@field count integer
---@field beside string  a path in the file's folder
---@field file? file*  nil while the list is empty
local List = {}
List.__index = List

function List:__close()
  if self.file then self.file:close() end
end

---@param beside string
---@return phub.each.list
function lists.new(beside) return setmetatable({ count = 0, beside = beside }, List) end

local function write(self, bytes)
  if not self.file then
    local path = ("%s.%x"):format(self.beside, ((">i8"):unpack(core.random_bytes(8))))
    local file, problem = io.open(path, "w+b")
    if not file then return problem end
    self.file = file
    os.remove(path)
  end
  assert(self.file:seek "end")
  local ok, problem = self.file:write(bytes)
  if ok then ok, problem = self.file:flush() end
  return not ok and ("%s: %s"):format(self.beside, problem) or nil
end

---@param items phub.each.item[]
---@return phub.error?
function List:append(items)
  if not items[1] then return nil end
  local problem = write(self, ("s4"):pack(core.to_bytes(items)))
  self.count = self.count + #items
  if not problem then return nil end
  return core.error("storage_failed", problem .. "; nothing was changed. Choose another place with --file")
end

--- Iterates over the items that the list has now.
---@return fun(): phub.each.item?
function List:items()
  local page, taken, left = {}, 0, self.count
  local offset = 0
  return function()
    if left == 0 then return nil end
    if taken == #page then
      assert(self.file:seek("set", offset))
      local size = ("I4"):unpack(assert(self.file:read(4)))
      page = core.from_bytes(assert(self.file:read(size)))
      offset = offset + 4 + size
      taken = 0
    end
    left = left - 1
    taken = taken + 1
    return page[taken]
  end
end

return lists
