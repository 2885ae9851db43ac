-- The options by which `phub ps`, `stop` and `restart` select children, and what these commands do with many.
local bulk = require "phub.command.base.bulk"
local command = require "phub.command"
local out = require "phub.command.base.print"
local sorted_keys = require "phub.internal.sorted_keys"

local selected = {}

local LIST_MS = 120000 -- a scan of a large hub
local CHILD_MS = 10000

--- Adds the options of a selector.
---@param verb string
---@param options table
---@return table options
function selected.with_options(verb, options)
  options.tag = { value = "TAG", help = verb .. " the children with this tag in their metadata" }
  options.meta = { value = "KEY=TEXT", several = true, help = verb .. " the children with this metadata (repeatable)" }
  options.node = { value = "NAME", help = verb .. " the children that run on this node" }
  options.prefix = { value = "TEXT", help = verb .. " the children whose ids begin with this text" }
  return options
end

--- The selector of a command line. nil without a problem: it has none.
---@param given table
---@return phub.selector?
---@return string? problem
function selected.selector_of(given)
  local selector = { tag = given.tag, node = given.node, prefix = given.prefix, metadata = given.meta and {} }
  for _, pair in ipairs(given.meta or {}) do
    local key, text = pair:match "^([^=]+)=(.*)$"
    if not key then return nil, "--meta: KEY=TEXT expected" end
    if selector.metadata[key] then return nil, ("--meta: %s is given twice"):format(key) end
    selector.metadata[key] = text
  end
  return next(selector) and selector
end

--- Checks the command line of a command that takes either an ID or a selector.
---@param given table
---@return string? problem
function selected.check(given)
  local selector, problem = selected.selector_of(given)
  if problem then return problem end
  if selector and given[1] then return "an ID cannot be combined with --tag, --meta, --node or --prefix" end
  if selector or given[1] then return nil end
  return "too few arguments: ID expected, or --tag, --meta, --node or --prefix"
end

--- Asks for the children that match, in parts like those of the question `children`.
---@param given table
---@param node phub.command.link
---@param ms number  for each wait for the cluster or the database
---@return { [1]: string[], [2]: phub.inspect.place }[]? parts
---@return any  for each hub whose list may be incomplete, an error with the field `hub`; or the error of the question
function selected.list(given, node, ms)
  local parts = {}
  local question = { "selected", (selected.selector_of(given)), ms, given.hub }
  local gaps, err = node:ask(question, LIST_MS, function(...) parts[#parts + 1] = { ... } end)
  if gaps then return parts, gaps end
  if err and err.code == "not_supported" then
    err.message = node.node .. " runs an earlier release, which has no selectors: name an upgraded node with --at"
  end
  return nil, err
end

---@class phub.command.selection
---@field hub? string  nil if no child matches
---@field ids string[]

--- All children that match, which must belong to one hub. Otherwise the user is told, and gets an exit code.
---@param given table
---@param node phub.command.link
---@return phub.command.selection?
---@return integer? exit_code
function selected.choose(given, node)
  if command.refuse_node(given.node) then return nil, command.WRONG_USE end
  local parts, gaps = selected.list(given, node, CHILD_MS)
  if not parts then return nil, command.failed(gaps) end
  if gaps[1] then
    out.complain(("hub %s: %s; nothing was changed"):format(gaps[1].hub, gaps[1]))
    return nil, command.NO
  end
  local hubs, ids = {}, {}
  for _, part in ipairs(parts) do
    hubs[part[2].hub] = true
    for _, id in ipairs(part[1]) do ids[id] = true end
  end
  local names = sorted_keys(hubs)
  if not names[2] then return { hub = names[1], ids = sorted_keys(ids) } end
  local choices = table.concat(names, " or ")
  return nil, command.misused(("children of several hubs match: choose %s with --hub"):format(choices))
end

---@param count integer
---@return string
function selected.counted(count) return ("%d %s"):format(count, count == 1 and "child" or "children") end

---@class phub.command.selected.action
---@field question "stop"|"restart"
---@field participle string  the field of the JSON, and a word of the messages
---@field concurrency integer

---@param err phub.error|{ errors: phub.stop_error[] }  of a restart or a stop
---@return boolean
local function is_missing_child(err)
  local of_stop = err.code == "stop_failed" and err.errors[1]
  return err.code == "no_child" or of_stop and of_stop.reason == "not_found"
end

--- Puts the question for each child, and prints the outcome. After a failure no further child is touched. A child
--- that has ended since it was selected is skipped.
---@param given table
---@param node phub.command.link
---@param selection phub.command.selection
---@param action phub.command.selected.action
---@return integer? exit_code
function selected.apply(given, node, selection, action)
  local is_done, failures, code = {}, {}, nil
  bulk.each(action.participle, selection.ids, action.concurrency, function(id)
    local nodes, err = node:ask({ action.question, id, CHILD_MS, selection.hub }, 2 * CHILD_MS)
    is_done[id] = nodes and true
    if not err or is_missing_child(err) then return false end
    table.insert(failures, { id = id, error = tostring(err) })
    err.message = ("%s: %s"):format(id, err.message)
    code = command.failed(err)
    return true
  end)
  local done, count = sorted_keys(is_done), #selection.ids
  if given.json then
    out.json { hub = selection.hub, selected = count, [action.participle] = done, failed = failures }
  elseif count == 0 then
    out.line "no child matches"
  else
    local share = #done < count and #done .. " of " or ""
    out.line(("%s %s%s"):format(action.participle, share, selected.counted(count)))
  end
  return code
end

return selected
