-- A client of the chat-completions API, with streaming and tools.
local http, json = require "phub.http", require "phub.json"

local model = {}

--- Returns the model's next message, or nil if the stream has failed. `on_text` gets each piece and its number.
---@param server { url: string, key?: string, name?: string }
---@param prompt string
---@param tools table<string, { description: string, properties?: table }>
---@param history table[]  messages; one with `tool_calls` also has their `results`
---@param on_text fun(at: integer, text: string)
---@return table?
function model.complete(server, prompt, tools, history, on_text)
  local body = { model = server.name, stream = true, tools = {}, messages = { { role = "system", content = prompt } } }
  for name, tool in pairs(tools) do
    table.insert(body.tools, { type = "function", ["function"] = { name = name, description = tool.description,
      parameters = { type = "object", properties = json.object(tool.properties) } } })
  end
  for _, message in ipairs(history) do
    table.insert(body.messages, { role = message.role, content = message.content, tool_calls = message.tool_calls })
    for i, call in ipairs(message.tool_calls or {}) do
      table.insert(body.messages, { role = "tool", tool_call_id = call.id, content = json.encode(message.results[i]) })
    end
  end
  local pieces, calls, by_index, is_complete = {}, {}, {}, false
  local function on_line(line)
    local choice = ((json.decode(line:match "^data: ?({.*)" or "{}") or {}).choices or {})[1] or {}
    local delta = choice.delta or {}
    is_complete = is_complete or choice.finish_reason ~= nil
    pieces[#pieces + 1] = delta.content
    if delta.content then on_text(#pieces, delta.content) end
    for _, part in ipairs(delta.tool_calls or {}) do -- a call's arguments arrive in parts, which name its index
      local index, given = part.index or part.id, part["function"] or {}
      local call = by_index[index] or { id = part.id, type = "function", ["function"] = { name = given.name } }
      if not by_index[index] then by_index[index], calls[#calls + 1] = call, call end
      call["function"].arguments = (call["function"].arguments or "") .. (given.arguments or "")
    end
  end
  http.request { url = server.url, step = "model", json = body, on_line = on_line, timeout = 300000, retry_for = 15000,
    headers = server.key and { Authorization = "Bearer " .. server.key } }
  return is_complete and { role = "assistant", content = table.concat(pieces), tool_calls = calls[1] and calls } or nil
end

return model
