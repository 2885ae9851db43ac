-- A client of the chat-completions API, with streaming and tools.
local http, json = require "phub.http", require "phub.json"

local model = {}

local MAX_BYTES, MAX_CALLS = 256 * 1024, 32 -- so that a reply and the results of its tools fit into one row

--- Returns the model's next message, or nil if the stream has failed, is malformed or is too long. `on_text` gets each
--- piece and its number.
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
  local pieces, calls, by_index, size, is_complete, is_valid = {}, {}, {}, 0, false, true
  local function take(text)
    assert(type(text) == "string" and size + #text <= MAX_BYTES)
    size = size + #text
    return text
  end
  local function read_call(part) -- a call's arguments arrive in parts, which name its index
    local index, given = part.index or part.id, part["function"] or {}
    if not by_index[index] then
      assert(#calls < MAX_CALLS)
      by_index[index] = { id = take(part.id), type = "function", ["function"] = { name = take(given.name) } }
      table.insert(calls, by_index[index])
    end
    local called, arguments = by_index[index]["function"], given.arguments or ""
    if type(arguments) ~= "string" then arguments = assert(json.encode(arguments)) end -- some servers send an object
    called.arguments = (called.arguments or "") .. take(arguments)
  end
  local function read_line(line)
    local choice = ((json.decode(line:match "^data: ?({.*)" or "{}") or {}).choices or {})[1] or {}
    local delta = choice.delta or {}
    is_complete = is_complete or (choice.finish_reason or "") ~= ""
    if delta.content then
      table.insert(pieces, take(delta.content))
      on_text(#pieces, delta.content)
    end
    for _, part in ipairs(delta.tool_calls or {}) do read_call(part) end
  end
  -- An error that left on_line would suspend the task, and each replay would fail at the same line.
  local function on_line(line) is_valid = is_valid and pcall(read_line, line) end
  local response, err = http.request { url = server.url, step = "model", json = body, on_line = on_line,
    timeout = 300000, retry_for = 15000, headers = server.key and { Authorization = "Bearer " .. server.key } }
  if is_complete and is_valid then
    return { role = "assistant", content = table.concat(pieces), tool_calls = calls[1] and calls }
  end
  print("no usable answer from the model: " .. (response and "status " .. response.status or assert(err).code))
  return nil
end

return model
