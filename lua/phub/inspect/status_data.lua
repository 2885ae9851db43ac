-- What the status page shows, as its paths answer it. This node asks the others, so that one page has them all.
local core = require "phub.core"
local ask = require "phub.peer.ask"
local inspect = require "phub.inspect.answers"
local why = require "phub.inspect.why"

local data = {}

local ASK_MS = 1000 -- for another node's answer
local ROWS, LIFE, NODE_EVENTS = 200, 100, 50

-- What all nodes in view answer, by name; { error = code } of those that do not.
local function of_all_nodes(question)
  local answers, failed = ask.all(question, ASK_MS)
  for name, err in pairs(failed) do answers[name] = { error = err.code } end
  return answers
end

-- ---- all nodes, hubs and what has happened -------------------------------------------------------

local NODE_ENTRY = "\x93\xa0" -- how those about nodes begin: see history.c

-- The times in the last hour that nodes came, left and were lost, the newest first.
local function node_events()
  local list, number, oldest = {}, nil, (os.time() - 3600) * 1000
  while #list < NODE_EVENTS do
    local at, entry
    number, at, entry = core.history_before(number, NODE_ENTRY)
    if not number or at < oldest then break end
    if entry[1] == "" then list[#list + 1] = { time = at, event = entry[2], node = entry[3] } end
  end
  return list
end

--- Of "/state".
function data.state()
  local status = inspect.status(ASK_MS)
  return {
    node = status.node, version = status.version, hubs = status.hubs, problems = status.problems,
    events = node_events(), nodes = of_all_nodes { "watch_node" },
  }
end

-- ---- children --------------------------------------------------------------------------------------

--- Of "/children": up to 200 whose id has a text in it, and whether there are more.
---@param query { find?: string, hub?: string, node?: string, waiting?: string }
function data.children(query)
  local rows, full = {}, {}
  local function given(key) return query[key] ~= "" and query[key] or nil end
  local ok, err = pcall(inspect.children, { hub = given "hub", node = given "node" }, function(ids, place)
    if given "waiting" and place.waiting ~= query.waiting then return end
    for _, id in ipairs(ids) do
      if id:find(query.find or "", 1, true) then
        if #rows == ROWS then error(full, 0) end
        rows[#rows + 1] = { id = id, hub = place.hub, node = place.node, waiting = place.waiting }
      end
    end
  end)
  if not ok and err ~= full then error(err, 0) end
  table.sort(rows, function(a, b) return a.id < b.id or a.id == b.id and a.hub < b.hub end)
  return { rows = rows, more = not ok }
end

-- What an entry of the history says of this child, or nil.
local EVENTS = {
  registry_pid_insert_hook = function(what) return "began", next(what.instances) end,
  registry_pid_remove_hook = function(what) return "ended", what.nodes[1] end,
}

local function life(hub, id)
  local list, number = {}, nil
  while #list < LIFE do
    local at, entry
    number, at, entry = core.history_before(number, id)
    if not number then break end
    local read = entry[1] == hub and entry[3].id == id and EVENTS[entry[2]]
    if read then
      local event, node = read(entry[3])
      list[#list + 1] = { time = at, event = event, node = node }
    end
  end
  return list
end

--- Of "/child": where it runs or why not, what it does, its life so far and its log lines on all nodes.
---@param query { hub: string, id: string }
function data.child(query)
  local hub, id = query.hub or "", query.id or ""
  local found = inspect.why(id, hub)
  local answer = found and found[1] or { hub = hub, id = id, nodes = {}, gone = true }
  for _, holder in ipairs(answer.nodes) do holder.started = nil end -- `life` has that, in the browser's time zone
  answer.text = not answer.gone and why.text(answer) or nil
  answer.life, answer.lines, answer.processes = life(hub, id), {}, {}
  for name, part in pairs(of_all_nodes { "watch_child", hub, id }) do
    answer.processes[name] = part.process
    for _, line in ipairs(part.lines or {}) do
      line.node = name
      table.insert(answer.lines, line)
    end
  end
  table.sort(answer.lines, function(a, b) return a.time > b.time end)
  return answer
end

return data
