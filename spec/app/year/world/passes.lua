-- On a node: tells the test when the code of an event runs, so that incidents/aimed.lua can aim a fault. A process of
-- its own makes the request, which would otherwise be a step of the method.
local core = require "phub.core"
local http = require "phub.http"

local passes = { URL = "https://passes.test/" }

local is_wanted, waiting, news = {}, {}, nil

local function report(node)
  while true do
    news = core.future_new()
    if not waiting[1] then news:await(math.huge) end
    http.request { url = passes.URL, json = { node = node, id = table.remove(waiting, 1) } }
  end
end

---@param numbers integer[]  of the events to report
function passes.start(numbers)
  for _, number in ipairs(numbers) do is_wanted[number] = true end
  assert(core.spawn(function() report(tonumber(core.node_self():match "%d+")) end))
end

---@param id string  begins with its event's number
function passes.note(id)
  if not is_wanted[tonumber(id:match "^%d+")] then return end
  table.insert(waiting, id)
  if news then news:resolve(true) end
  news = nil
end

return passes
