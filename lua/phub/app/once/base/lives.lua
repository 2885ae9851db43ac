-- A life of a child lasts from the creation of its state to its end, and is named by a start and a mark.
--
-- The start alone would not do: a child that has ended stays for its keys, and can get a new state meanwhile. Only such
-- a state gets a mark, so most children store nothing for it.
local core = require "phub.app.core"
local rows = require "phub.hub.rows"

local lives = { NO_START = 2, IN_DOUBT = 4 } -- the tags of starts are odd: see core/hub/host/once.h

local MARK = "L"

--- The tag of the child's start, or NO_START.
---@param hub string
---@param id string
---@param ms number
---@return integer?
---@return phub.error?
function lives.find_start(hub, id, ms)
  if rows.exist(hub) then
    local token, err = rows.token(hub, id, ms)
    return token or not err and lives.NO_START or nil, err
  end
  local _, err = core.child_exists(hub, id, ms)
  if err and err.code ~= "no_child" then return nil, err end
  return core.once_start_of(hub, id) or lives.NO_START
end

--- True if the child may have had another tag before: a restore and an import give all children new starts.
---@param hub string
---@param id string
---@param tag integer  from find_start
---@return boolean
function lives.may_be_renumbered(hub, id, tag)
  if rows.exist(hub) then return tag < 0 end -- the tokens of requests are positive
  local _, is_requested = core.once_start_of(hub, id)
  return is_requested == false
end

--- Begins another life, atomically with the next save.
---@param self phub.once.instance
---@param mark? integer  by default a random one
function lives.begin(self, mark) self:put(MARK, mark or core.once_random()) end

---@param self phub.once.instance
---@return integer?
function lives.mark_of(self) return core.once_saved_record(self.pid, MARK) or nil end

local function name_of(start, mark) return ("%x-%x"):format(start, mark or 0) end

---@param start integer
---@param packed string  a saved state with its records
---@return string
function lives.of_state(start, packed) return name_of(start, core.state_record(packed, MARK)) end

---@param self phub.once.instance
---@param ms number
---@return string?
---@return phub.error?
function lives.of_instance(self, ms)
  local start, err = lives.find_start(self.hub, self.id, ms)
  return start and name_of(start, lives.mark_of(self)), err
end

return lives
