-- `phub state get`, `set` and `export`. The node's side is phub/hub/states.lua.
local command = require "phub.command"
local core = require "phub.core"
local edits = require "phub.command.state.edits"
local out = require "phub.command.base.print"

local ANSWER_MS = 5000 -- for the node's answer, after its own timeout
local RETRY_MS = 1000  -- the timeout of an export, once a state could not be read
local ROWS_BYTES = 64 << 20 -- of an actor. Those that the input leaves unchanged are not sent
local INPUT_FACTOR = 3 -- JSON is larger than the packed state
local READ_BYTES = 1 << 20

---@class phub.command.state.session
---@field node phub.command.link
---@field hub string
---@field ms number  the timeout
---@field given table
---@field max_message? integer  of the node, for `set`

---@param id string
---@param err phub.error
local function complain(id, err)
  out.complain(err.code == "not_found" and id .. " has no saved state" or ("%s: %s"):format(id, tostring(err)))
end

--- One committed state with its rows, packed.
---@param session phub.command.state.session
---@param id string
---@return string?, phub.error?
local function read_whole(session, id)
  local pieces = {}
  local ok, err = session.node:ask({ "whole_state", session.hub, id, session.ms }, session.ms + ANSWER_MS,
    function(more) table.move(more, 1, #more, #pieces + 1, pieces) end)
  return ok and table.concat(pieces), err
end

---@param session phub.command.state.session
---@param entry phub.states.entry
---@return string?, phub.error?
local function convert(session, entry)
  local packed, err = entry.packed, nil
  local is_deleted = command.extension.is_deleted(session.hub, packed --[[@as string]])
  if is_deleted then return nil, core.error("not_found", "the actor is deleted") end
  if (core.state_unpack(packed) or {}).summary then packed, err = read_whole(session, entry.id) end
  if not packed then return nil, err end
  return require "phub.command.state.json".encode(session.hub, entry.id, packed)
end

--- A state that cannot be converted, for example for lack of memory, must not end an export.
---@param session phub.command.state.session
---@param entry phub.states.entry
---@return string?, phub.error?
local function line_of(session, entry)
  if entry.err then return nil, entry.err end
  local ok, line, err = pcall(convert, session, entry)
  if ok then return line, err end
  return nil, core.error("exit", tostring(line))
end

--- Prints the states of these children.
---@param session phub.command.state.session
---@param ids string[]
---@param failed fun(id: string, err: phub.error)
---@return true?, phub.error?
local function print_states(session, ids, failed)
  local done = {}
  local function show(entry)
    local line, err = line_of(session, entry)
    if line then out.line(line) else failed(entry.id, assert(err)) end
  end
  while ids[1] do
    local question = { "states", session.hub, ids, session.ms }
    local batch = {}
    local ok, err = session.node:ask(question, session.ms + ANSWER_MS, function(entries)
      table.move(entries, 1, #entries, #batch + 1, batch)
    end)
    for _, entry in ipairs(batch) do
      if not done[entry.id] then show(entry) end
      done[entry.id] = true
    end
    if not ok then return nil, err end
    local rest = {}
    for _, id in ipairs(ids) do rest[#rest + 1] = not done[id] and id or nil end
    ids = rest
  end
  return true
end

---@param session phub.command.state.session
---@return integer?
local function get(session)
  local code
  local ok, err = print_states(session, { session.given[2] }, function(id, problem)
    complain(id, problem)
    code = command.NO
  end)
  return not ok and command.failed(err --[[@as phub.error]]) or code
end

---@param session phub.command.state.session
---@return integer?
local function export(session)
  local missing, part = 0, 0 ---@type integer, integer?
  local function failed(id, err)
    if err.code == "not_found" or err.code == "no_child" then return end
    complain(id, err)
    missing, session.ms = missing + 1, math.min(session.ms, RETRY_MS)
  end
  while part and out.flush() do
    local page, err = session.node:ask { "state_ids", session.hub, part }
    if page then err = select(2, print_states(session, page.ids, failed)) end
    if err then
      out.complain "the export is incomplete"
      return command.failed(err)
    end
    part = page.next
  end
  if missing == 0 then return end
  out.complain(("the export is incomplete: %d of the states could not be read"):format(missing))
  return command.NO
end

local HINTS = {
  state_changed = "nothing was replaced. Get the state again, or use --force to discard the newer changes",
  noconnection = "the state may have been replaced",
  node_receive_timeout = "the state may have been replaced",
}

local function too_large(session)
  local text = "the state is larger than max_message of %s (%d bytes); nothing was replaced"
  return core.error("too_large", text:format(session.node.node, session.max_message))
end

--- Stops once it has more than `most` bytes.
---@param most integer
---@return string
local function read_input(most)
  local parts = {}
  for part in io.stdin:lines(READ_BYTES) do
    table.insert(parts, part)
    if #parts * READ_BYTES > most + READ_BYTES then break end
  end
  return table.concat(parts)
end

-- A node closes the link at a message beyond its limit.
local function replace(session, id, change)
  if #change.packed + #(change.rows or "") > session.max_message then return nil, too_large(session) end
  return session.node:ask({ "set_state", session.hub, id, change, session.ms }, session.ms + ANSWER_MS)
end

---@param session phub.command.state.session
---@param id string
---@return table?  the saved state, unpacked
---@return phub.error?
local function read_saved(session, id)
  local packed, err = read_whole(session, id)
  if not packed then return nil, err end
  return core.state_unpack(packed)
end

-- Only the rows that differ are sent, so the change depends on the revision that they were compared with.
local function replace_with_rows(session, id, change)
  local deadline, rows, revision = core.now() + session.ms, change.rows, change.revision
  while true do
    local saved, err = read_saved(session, id)
    if not saved then return nil, err end
    local changed, problem
    change.rows, problem = command.extension.row_changes(saved, rows, change.version or saved.version)
    if problem then return nil, core.error("invalid_argument", problem) end
    if revision and revision ~= saved.revision and change.rows ~= "" then
      return nil, core.error("state_changed", "the state has changed since that revision was read")
    end
    change.revision = revision or saved.revision
    changed, err = replace(session, id, change)
    if revision or not err or err.code ~= "state_changed" or core.now() >= deadline then return changed, err end
  end
end

--- Refuses an input that cannot be obeyed, or that a tool has damaged.
---@param session phub.command.state.session
---@param id string
---@param change phub.states.change
---@return phub.error?
local function check_edit(session, id, change)
  local numbers = not session.given.force and edits.large_numbers(core.state_unpack(change.packed).state, change.rows)
  if change.timers == nil and not numbers then return nil end
  local saved, err = read_saved(session, id)
  if not saved then return err end
  local is_outdated = change.revision and change.revision ~= saved.revision -- which the node reports
  local problem = not is_outdated and edits.check_timers(change.timers, saved.timers)
  if numbers and not problem then
    local rows = change.rows and saved.summary and command.extension.rows_field(saved)
    problem = edits.check_numbers(numbers, edits.large_numbers(saved.state, rows))
  end
  return problem and core.error("invalid_argument", problem .. "; nothing was replaced") or nil
end

---@param session phub.command.state.session
---@return integer?
local function set(session)
  local given, id = session.given, session.given[2]
  session.max_message = session.node:max_message()
  local most = INPUT_FACTOR * math.max(session.max_message, ROWS_BYTES)
  local text = given[3] or read_input(most)
  if #text > most then return command.failed(too_large(session)) end
  local change, problem = require "phub.command.state.json".decode(text, id)
  if not change then return command.misused(problem --[[@as string]]) end
  if given.force then change.revision = nil end
  local changed, err = nil, check_edit(session, id, change)
  change.timers = nil
  if not err then changed, err = (change.rows ~= nil and replace_with_rows or replace)(session, id, change) end
  if err and err.code == "not_found" then
    complain(id, err)
    return command.NO
  elseif err then
    local code = command.failed(err)
    if HINTS[err.code] then out.complain(HINTS[err.code]) end
    return code
  end
  if given.json then return out.json { id = id, changed = changed } end
  out.line(out.plain((changed and "the state of %s is replaced" or "%s has that state already"):format(id)))
end

---@class phub.command.state.action
---@field run fun(session: phub.command.state.session): integer?
---@field least integer  words, with the action's name
---@field most integer
---@field hub? string  the only hub that it applies to

---@type table<string, phub.command.state.action>
local ACTIONS = {
  get = { run = get, least = 2, most = 2 },
  set = { run = set, least = 2, most = 3 },
  export = { run = export, least = 1, most = 1 },
}

return {
  summary = "prints or replaces the saved state of a child, or prints those of a whole hub",
  notes = [[
get prints one line of JSON, and export prints such a line for each child. set reads the same form, from its argument or
from standard input, and restarts the child. It keeps the timers, and the rows unless "rows" is given. It refuses if
"revision" is not the current one, or if "timers" differ:
  phub state get ann | jq '.state.balance = 10' | phub state set ann
  phub state set ann '{"state": {"balance": 10}}'
  phub state export --hub bank > bank.jsonl]],
  arguments = "get ID | set ID [JSON] | export",
  least = 1,
  most = 3,
  asks = true,
  options = {
    hub = { value = "ID", help = "the hub, if the node has several" },
    force = { help = "set: replace the state even if it has changed since it was read, or has a rounded integer" },
    timeout = { value = "SECONDS", help = "how long to wait for a state (default: 10)" },
  },
  run = function(given, node)
    local action = ACTIONS[given[1]] or command.extension.state_actions[given[1]]
    local seconds = tonumber(given.timeout or 10)
    if not action or #given < action.least or #given > action.most then
      return command.misused(("state: %s expected"):format(command.load "state".arguments))
    end
    if not seconds or seconds ~= seconds or seconds < 0 then return command.misused "--timeout: seconds expected" end
    local hub, err = node:ask { "which_hub", not action.hub and given[2] or false, action.hub or given.hub }
    if not hub then return command.failed(err) end
    return action.run { node = node, hub = hub, ms = seconds * 1000, given = given }
  end,
}
