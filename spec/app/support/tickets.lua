-- Actors that sell numbered tickets under idempotency keys, for the tests of sealed keys. The reply to a key names that
-- key and its number, so a repetition that runs again is seen at once.
local tickets = {}

--- Runs on a node. Sets the global Booth.
---@param options table  of actor.start
---@param type_options? table
function tickets.start(options, type_options)
  local actor = require "phub.actor"
  local definition = { state = { sold = 0 }, reads = { "count" } }
  for name, value in pairs(type_options or {}) do definition[name] = value end
  local Booth = actor("booth", definition)
  function Booth:sell(key, padding)
    self.sold = self.sold + 1
    return ("<%s is ticket %d>%s"):format(key, self.sold, ("."):rep(padding or 0))
  end
  function Booth:count() return self.sold end
  function Booth.refuse() return nil, "sold_out" end
  function Booth.erase() actor.delete { erase = true } end
  _G.Booth = Booth
  return actor.start(options)
end

--- Runs on a node. The reply, or the reason or code of the error.
---@param options? { lifetime?: integer, padding?: integer, timeout?: integer, method?: string }
function tickets.sell(name, key, options)
  options = options or {}
  local booth = _G.Booth(name, { key = key, key_lifetime = options.lifetime, timeout = options.timeout or 30000 })
  local reply, err = booth[options.method or "sell"](booth, key, options.padding)
  return reply or err and (err.code == "refused" and err.reason or err.code)
end

--- Runs on a node. Sells under the keys k`first` to k`last`, with up to 50 calls at once.
---@return table<integer, string>  the replies
function tickets.sell_range(name, first, last, options)
  local phub = require "phub"
  local replies, next_number, callers = {}, first, {}
  local function take()
    next_number = next_number + 1
    return next_number - 1
  end
  for i = 1, math.min(50, last - first + 1) do
    callers[i] = require "phub.app.find.task".spawn(function()
      for number in function() return phub.process.undisturbed(take) end do
        if number > last then return true end
        replies[number] = tickets.sell(name, "k" .. number, options)
      end
    end)
  end
  assert(require "phub.future".all(callers))
  return replies
end

--- Runs on a node.
function tickets.count(name) return assert(_G.Booth(name, { timeout = 30000 }):count()) end

return tickets
