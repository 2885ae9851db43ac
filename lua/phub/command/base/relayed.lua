-- Puts questions to another node than the one that a command is connected to, such as one that runs a certain hub.
local ANSWER_MS = 10000
local RELAY_MS = 3000 -- for the connected node, after its own timeout

---@param node phub.command.link|phub.console.node
---@param name string  of the other node
---@return phub.console.node
return function(node, name)
  return { ask = function(_, question, timeout, each)
    local ms = timeout or ANSWER_MS
    return node:ask({ "processes", "relay", name, question, ms }, ms + RELAY_MS, each)
  end }
end
