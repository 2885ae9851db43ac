-- Asks a question whose answer comes in parts.
local ANSWER_MS = 10000

---@param node phub.console.node
---@param question table
---@return any[] items, any answer, phub.error?
return function(node, question)
  local items = {}
  local function add(more) table.move(more, 1, #more, #items + 1, items) end
  return items, node:ask(question, ANSWER_MS, add)
end
