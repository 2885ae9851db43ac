local bulk = require "phub.command.base.bulk"
local causes = require "phub.internal.causes"
local command = require "phub.command"
local out = require "phub.command.base.print"
local runs = require "phub.app.command.base.runs"
local stuck = require "phub.app.operator.stuck"
local suspended = require "phub.app.command.suspended"

local WAIT_MS = 15000
local KINDS = { suspended = "is suspended in", running = "is running", cast = "retries the cast" }

local function show(id, discarded)
  local callback = discarded.suspended
  local what = callback and "callback, which failed with: " .. callback.error or
    stuck.cast_text(discarded.failing_casts[1])
  out.line(out.plain(("%s has discarded its %s"):format(id, what)))
  for _, line in ipairs(callback and callback.journal or {}) do out.line(out.plain("  " .. line)) end
end

-- A request whose answer is lost is not repeated, since it could discard the child's next callback as well.
-- A task has no next callback.
local function abandon(given, child)
  local function request(node)
    if child.run then return runs.abandon(node, child.id, child.hub, child.run) end
    return node:ask({ "abandon", child.id, child.hub, given.cause }, WAIT_MS)
  end
  if child.owner then
    local discarded, err = bulk.persist(given, WAIT_MS, request)
    return discarded, err, err and bulk.is_cluster_down(err)
  end
  local node, err = bulk.persist(given, WAIT_MS, function(connected) return connected end)
  if not node then return nil, err, true end
  return request(node)
end

local function abandon_all(given, children)
  local code, done = nil, 0
  bulk.each("abandoning", children, bulk.CONCURRENCY, function(child)
    local discarded, err, is_cut_off = abandon(given, child)
    if not discarded then
      assert(err)
      local has_recovered = given.cause and (err.code == "not_found" or err.code == "no_child")
      if has_recovered then return bulk.note(child.id .. " is no longer suspended with that cause") end
      if children[2] then err.message = child.id .. ": " .. err.message end
      code = command.failed(err)
      return is_cut_off
    end
    done = done + 1
    discarded.id = child.id
    if given.json then out.json(discarded) else show(child.id, discarded) end
    return not out.flush()
  end)
  if children[2] then bulk.note(("%d of %d are abandoned"):format(done, #children)) end
  return code
end

local function abandon_cause(given, node)
  local children, code = suspended.list(given, node)
  if not children[1] then
    if not code then out.complain(("nothing is suspended with the cause %s"):format(given.cause)) end
    return code or command.NO
  end
  local cause = children[1].cause
  bulk.note(("%s `%s`%s"):format(bulk.counted(#children, "suspended " .. cause.what), cause.name, causes.text(cause)))
  if not bulk.confirm(given, "Abandon them?") then return command.NO end
  return abandon_all(given, children) or code
end

-- Prints what each child would lose, and fixes that choice. Returns the children that have something to lose.
---@return table[]
---@return integer?  an exit code, if one has not
local function choose_runs(node, children)
  local chosen, code = {}, nil
  for _, child in ipairs(children) do
    local answer, err = runs.find(node, child.id, child.hub)
    local holder = answer and answer.nodes[1]
    local first = runs.list(holder and holder.once)[1]
    if first then
      local target = first.target and " to " .. first.target or ""
      local reason = first.error and ": " .. first.error or ""
      bulk.note(("%s %s %s%s%s"):format(child.id, KINDS[first.kind], first.message, target, reason))
      table.insert(chosen, { id = child.id, hub = child.hub, run = first.id })
    else
      out.complain(err and tostring(err) or child.id .. " has no run or cast to discard: see phub why")
      code = command.NO
    end
  end
  return chosen, code
end

local function run(given, node)
  local err = bulk.keep_to_cluster(given, node)
  if err then return command.failed(err) end
  if given.cause then return abandon_cause(given, node) end
  local children, seen = {}, {}
  for _, id in ipairs(given) do
    if not seen[id] then table.insert(children, { id = id, hub = given.hub, run = given.run }) end
    seen[id] = true
  end
  if given.run or given.yes or not bulk.is_interactive() then return abandon_all(given, children) end
  local chosen, code = choose_runs(node, children)
  if not chosen[1] then return code end
  if not bulk.confirm(given, chosen[2] and "Abandon them?" or "Abandon it?") then return command.NO end
  return abandon_all(given, chosen) or code
end

return {
  summary = "discards a suspended or hanging callback, or a failing cast, of exactly_once children",
  notes = [[
The calls that the callback has made are not undone: the command prints them, so that you can repair their effects.
A child without a suspended callback loses its oldest failing cast instead, or else a callback that has run
for a second and is not waiting for a call. --cause discards only callbacks that are still suspended with that cause.
In a terminal, the command first shows each run. It then discards only that one, even if another has taken its place.]],
  arguments = "ID...",
  most = math.maxinteger,
  check = function(given)
    if given.cause and given[1] then return "either ID or --cause expected" end
    if not given.cause and not given[1] then return "too few arguments: ID expected, or --cause" end
    if given.run and (given.cause or given[2]) then return "--run goes with one ID" end
  end,
  asks = true,
  options = {
    hub = { value = "ID", help = "the child's hub, if several hubs have a child with this id" },
    cause = { value = "CAUSE", help = "instead of ids: all that phub ps --suspended lists with this cause" },
    run = { value = "RUN", help = "discard only the run or cast that phub why has shown with this id" },
    yes = bulk.YES,
  },
  run = run,
}
