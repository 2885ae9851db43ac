-- What tasks and maps may leave behind.
local core = require "phub.app.core"
local inspect = require "phub.inspect.answers"
local why = require "phub.inspect.why"

local hidden_actors = {}

--- The ids of the hidden actors that the calling node knows of, sorted.
function hidden_actors.ids()
  local ids = {}
  inspect.children({ hub = "actors" }, function(page)
    for _, id in ipairs(page) do ids[#ids + 1] = id:find "^_" and id or nil end
  end)
  table.sort(ids)
  return ids
end

--- What `phub why` says of each of them.
function hidden_actors.describe()
  local texts = hidden_actors.ids()
  for i, id in ipairs(texts) do
    local answer = inspect.why(id)[1]
    texts[i] = id .. " " .. (answer and why.text(answer) or "has gone")
  end
  return texts
end

--- In a method: how many records the actor has among its rows.
function hidden_actors.count_records() return #core.once_row_names(core.self()) end

return hidden_actors
