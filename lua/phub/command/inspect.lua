-- `phub inspect`. The nodes' side is phub/inspect/processes.
local command = require "phub.command"
local inspection = require "phub.command.base.inspection"
local out = require "phub.command.base.print"
local outline = require "phub.inspect.values.outline"
local render = require "phub.inspect.values.render"
local shell_word = require "phub.internal.shell_word"
local timestamp = require "phub.internal.timestamp"

local MAX_HINTS = 3
local NOT_FOUND = "no child, registered name or living pid %s was found; phub ps --processes lists them"
local NOT_IN_HUB = "no child %s of a hub %s was found; phub ps lists the children of all hubs"
local TIES = { { "links", "links" }, { "monitors", "monitors" }, { "monitored_by", "monitored by" },
  { "functions", "functions" }, { "subscriptions", "subscriptions" } }

-- ---- Text

local function say(format, ...) out.line(out.plain(format:format(...))) end

-- Only the layout has line breaks, since those in strings are escaped.
local function say_value(label, value)
  for line in (label .. render.text(value, label:match "^ *")):gmatch "[^\n]+" do say("%s", line) end
end

---@param coroutine phub.processes.coroutine
local function say_stack(coroutine, indent)
  for _, frame in ipairs(coroutine.stack) do say("%s%s", indent, inspection.frame_text(frame)) end
  if coroutine.is_deeper then say("%s...", indent) end
end

--- Prints nothing for an empty list.
---@param list? phub.processes.list
---@param say_item fun(item: any, index: integer)
local function say_list(title, list, say_item, indent)
  if not list or list.count == 0 then return end
  local skip = list.skip or 0
  if title then say("%s (%d):", title, list.count) end
  for i, item in ipairs(list.items) do say_item(item, skip + i) end
  local rest = list.count - skip - #list.items
  if rest > 0 then say("%s... %d more", indent or "  ", rest) end
end

---@param tree? phub.processes.list
local function say_tree(title, tree, indent)
  say_list(title, tree, function(child)
    local process = child.pid or child.is_restarting and "(restarting)" or "(not running)"
    local restarts = child.restarts == 1 and "1 restart" or child.restarts .. " restarts"
    local kind = child.kind and child.kind .. ", " or ""
    say("%s%s  %s  %s%s, %s", indent, child.id, process, kind, child.restart, restarts)
    say_tree(nil, child.children, indent .. "  ")
  end, indent)
end

---@param report phub.processes.report|{ why: string? }
local function say_head(report)
  local roles = { report.module and ("%s %s"):format(report.kind, report.module) or report.kind }
  roles[#roles + 1] = report.id and ("child %s of hub %s"):format(report.id, report.hub)
  roles[#roles + 1] = report.names[1] and "registered as " .. table.concat(report.names, ", ")
  say("%s  %s", report.pid, table.concat(roles, "; "))
  local info, activity = report.info, report.activity
  if report.why then say("%s", report.why) else say("runs since %s", timestamp.in_zone(info.started * 1000)) end
  say("has used %s of CPU time and %.1f KiB, and was sent %d message%s", inspection.duration(info.busy),
    info.memory / 1024, info.received, info.received == 1 and "" or "s")
  if report.started_by then say("was started by %s", report.started_by) end
  if activity.callback then say("is in %s%s", activity.callback, report.sender and ", from " .. report.sender or "") end
  say("%s", inspection.activity_text(activity))
  say_stack(report, "  ")
  say_list("coroutines", report.coroutines, function(coroutine)
    say("  %s", inspection.activity_text(coroutine.activity))
    say_stack(coroutine, "    ")
  end)
end

---@param cuts phub.outline.cut[]
local function say_cuts(cuts)
  for i = 1, math.min(#cuts, MAX_HINTS) do
    local cut = cuts[i]
    say("-- to see more, add --path %s%s", shell_word(cut.path), cut.skip > 0 and " --skip " .. cut.skip or "")
  end
end

---@param report phub.processes.report|phub.inspection.resting
local function say_contents(report)
  if report.part then say_value(report.part.path .. " = ", report.part.value) end
  if report.state ~= nil then say_value(report.pid and "state = " or "saved state = ", report.state) end
  say_list("unread messages", report.messages, function(message, index)
    say_value(("  %d. %s from %s: "):format(index, message.kind, out.plain(message.sender)), message.value)
  end)
  if report.messages and report.messages.count == 0 then say "no unread messages" end
  say_list("timers", report.timers, function(timer)
    say("  %s %s", timer.name or ("sends " .. render.text(timer.value)), inspection.due_text(timer))
  end)
  for _, tie in ipairs(TIES) do say_list(tie[2], report[tie[1]], function(text) say("  %s", text) end) end
  say_tree("children", report.children, "  ")
  say_cuts(report.cuts)
end

---@param found phub.inspection
local function show_text(found, has_path)
  for i, report in ipairs(found.reports) do
    if i > 1 then out.line "" end
    if not has_path then say_head(report) elseif found.reports[2] then say("%s", report.pid) end
    say_contents(report)
  end
  for _, child in ipairs(found.resting) do
    say("hub %s: %s %s", child.hub, child.id, child.why)
    if child.state_error then say("its saved state cannot be read: %s", child.state_error) end
    say_contents(child)
  end
end

-- ---- JSON

---@param found phub.inspection
local function show_json(found)
  local all = table.move(found.resting, 1, #found.resting, #found.reports + 1, found.reports)
  for _, report in ipairs(all) do
    if report.state ~= nil then report.state = render.plain(report.state) end
    for _, list in ipairs { { report.part }, (report.messages or {}).items or {}, (report.timers or {}).items or {} } do
      for _, item in ipairs(list) do item.value = render.plain(item.value) end
    end
  end
  out.json(all)
end

-- ---- The command

---@return integer?
local function to_integer(text, least, most)
  local number = math.tointeger(tonumber(text))
  return number and number >= least and number <= most and number or nil
end

---@return phub.processes.query?
---@return string? problem
local function query_of(given)
  local query = { hub = given.hub, node = given.node }
  query.depth = given.depth and to_integer(given.depth, 1, outline.MAX_DEPTH)
  if given.depth and not query.depth then return nil, ("--depth: 1 to %d expected"):format(outline.MAX_DEPTH) end
  query.skip = given.skip and to_integer(given.skip, 0, 1 << 40)
  if given.skip and not query.skip then return nil, "--skip: a number of at least 0 expected" end
  local problem = inspection.set_path(query, given.path)
  if problem then return nil, "--path: " .. problem end
  return query
end

---@param node phub.command.link
---@return integer?
local function run(given, node)
  if command.refuse_node(given.node) then return command.WRONG_USE end
  local query = assert(query_of(given))
  local found, err = inspection.read(node, given[1], query)
  if not found then return command.failed(assert(err)) end
  local has_match = found.reports[1] or found.resting[1]
  local is_shown = found.reports[1] ~= nil
  for _, child in ipairs(found.resting) do is_shown = is_shown or child.waiting == "asleep" end
  for _, gap in ipairs(found.gaps) do out.complain(gap) end
  if given.json then show_json(found) else show_text(found, query.root ~= nil) end
  if not has_match then
    out.complain(given.hub and NOT_IN_HUB:format(given[1], given.hub) or NOT_FOUND:format(given[1]))
  end
  if is_shown then return command.DONE end
  return found.is_unsure and command.UNREACHABLE or command.NO
end

return {
  summary = "shows what a process does, with its stack, state, messages, timers, links and supervised children",
  notes = [[
TARGET is the id of a child or a hub, a registered name or a pid, on any node. It is neither stopped nor woken.
"..." marks what was left out of a large value, and --path shows such a part:
  phub inspect lobby --path 'state.players["ann lee"]'
  phub inspect lobby --path messages --skip 10
Exits with 1 if the target neither runs nor sleeps.]],
  arguments = "TARGET",
  least = 1,
  asks = true,
  options = {
    hub = { value = "ID", help = "look only for a child of this hub" },
    node = { value = "NAME", help = "look only on this node" },
    path = { value = "PATH", help = "show only this part of `state`, `messages` or `children`" },
    skip = { value = "COUNT", help = "leave out the first entries or bytes of that part" },
    depth = { value = "LEVELS", help = "how deep tables are opened (default: 6)" },
  },
  check = function(given) return select(2, query_of(given)) end,
  run = run,
}
