-- What the operator asks of a node. Each function gets its entry in the journal, and returns a result or nil, err.
local draw = require "spec.plain.draw"
local here = require "spec.moves.node.here"
local phub = require "phub"
local plans = require "spec.moves.plan"

local UPDATE_MS, BROKEN_UPDATE_MS = 40000, 3000

local requests = {}

function requests.place_of(id)
  local _, instances = phub.child_lookup("main", id)
  return (next(instances or {}))
end

function requests.leave(entry)
  here.is_leaving = true
  if entry.stops_hub_first then
    phub.stop "main"
    entry.hub_stopped = phub.process.now()
  end
  return phub.node.stop()
end

function requests.drain(entry)
  local before = phub.process_list("main", "local")
  local counts, err = phub.drain("main", { timeout = entry.timeout })
  entry.gone, entry.kept = 0, 0
  for id in pairs(before) do
    local place = requests.place_of(id)
    if place == phub.node.self() then
      entry.kept = entry.kept + 1
    elseif place then
      entry.gone = entry.gone + 1
    end
  end
  return counts, err
end

function requests.undrain() return phub.undrain "main" end

function requests.defer(entry)
  if here.plan.children[entry.subject].is_process then return true end
  return phub.send("main", entry.subject, { op = "stay", name = "release", ms = math.maxinteger >> 32 })
end

function requests.migrate(entry)
  entry.before = requests.place_of(entry.child)
  entry.requires = (phub.child_lookup("main", entry.child) or {}).requires
  local ok, err = phub.migrate_child("main", entry.child, entry.target, { timeout = entry.timeout })
  entry.after = requests.place_of(entry.child)
  return ok, err
end

function requests.restart(entry) return phub.restart_child("main", entry.child, { timeout = here.CALL_TIMEOUT_MS }) end

--- Returns how often the pages have each id.
function requests.select(entry)
  local counts, after = {}, nil
  repeat
    local page, err = phub.children("main", entry.selector, { limit = entry.page_size, after = after })
    if not page then return nil, err end
    for _, child in ipairs(page) do counts[child.id] = (counts[child.id] or 0) + 1 end
    after = page.next
  until not after
  return counts
end

local edits = {}

function edits.spec(child, revision)
  child.spec.start[3][2] = revision
  child.spec.requires = plans.requires_of(here.plan, here.plan.children[child.id], revision)
end

function edits.broken(child) child.spec.start[3][2] = "broken" end

function edits.metadata(child, revision) child.metadata.revision = revision end

function requests.update(entry)
  local function edit(child) edits[entry.edit](child, entry.revision) end
  local timeout = entry.edit == "broken" and BROKEN_UPDATE_MS or UPDATE_MS
  local which = entry.selects and { tag = "dynamic", prefix = entry.child } or entry.child
  local result, err = phub.update_children("main", which, edit, { timeout = timeout })
  entry.restored = err and err.restored
  return result, err
end

function requests.stop(entry)
  phub.cast("main", entry.child, { op = "work", ms = draw.pick(0, 200) }) -- so the move may find the stop unread
  return phub.gen_server.stop { hub = "main", child = entry.child }
end

return requests
