local bulk = require "phub.command.base.bulk"
local causes = require "phub.internal.causes"
local command = require "phub.command"
local out = require "phub.command.base.print"
local stuck = require "phub.app.operator.stuck"
local suspended = require "phub.app.command.suspended"

local WAIT_MS = 15000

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
  local question = { "abandon", child.id, child.hub, given.cause }
  if child.owner then
    local discarded, err = bulk.persist(given, WAIT_MS, function(node) return node:ask(question, WAIT_MS) end)
    return discarded, err, err and bulk.is_cluster_down(err)
  end
  local node, err = bulk.persist(given, WAIT_MS, function(connected) return connected end)
  if not node then return nil, err, true end
  return node:ask(question, WAIT_MS)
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

local function run(given, node)
  local err = bulk.keep_to_cluster(given, node)
  if err then return command.failed(err) end
  if given.cause then return abandon_cause(given, node) end
  local children, seen = {}, {}
  for _, id in ipairs(given) do
    if not seen[id] then table.insert(children, { id = id, hub = given.hub }) end
    seen[id] = true
  end
  return abandon_all(given, children)
end

return {
  summary = "discards a suspended or hanging callback, or a failing cast, of exactly_once children",
  notes = [[
The calls that the callback has made are not undone: the command prints them, so that you can repair their effects.
A child without a suspended callback loses its oldest failing cast instead, or else a callback that has run
for a second and is not waiting for a call. --cause discards only callbacks that are still suspended with that cause.]],
  arguments = "ID...",
  most = math.maxinteger,
  check = function(given)
    if given.cause and given[1] then return "either ID or --cause expected" end
    if not given.cause and not given[1] then return "too few arguments: ID expected, or --cause" end
  end,
  asks = true,
  options = {
    hub = { value = "ID", help = "the child's hub, if several hubs have a child with this id" },
    cause = { value = "CAUSE", help = "instead of ids: all that phub ps --suspended lists with this cause" },
    yes = bulk.YES,
  },
  run = run,
}
