-- The hub of the stored samples storage-8, storage-postgres-5 and backup-4: children that require labels.
local phub = require "phub"

local labelled = {}

local function spec_of(id, fields)
  fields.id = id
  fields.start = { "spec.support.counter", "start" }
  fields.requires = { group = "eu", gpu = "yes" }
  return fields
end

---@param storage string
function labelled.start(storage)
  assert(phub.start_link { hub_id = "h", storage = storage, child_specs = { spec_of("static", { durable = true }) } })
end

--- On a node with the labels.
function labelled.fill()
  assert(phub.call("h", spec_of("plain", {}), "add", 60000))
  assert(phub.call("h", spec_of("awake", { durable = true }), "add", 60000))
  assert(phub.call("h", spec_of("asleep", { durable = true, sleep_after = 1000 }), "add", 60000))
  assert(phub.call("h", "static", "add", 60000))
  while phub.get_pid("h", "asleep") do phub.process.sleep(50) end
end

--- Each child with its count and its labels.
---@return string
function labelled.describe()
  local lines = {}
  for i, id in ipairs { "asleep", "awake", "plain", "static" } do
    local count, required = assert(phub.call("h", id, "state", 60000)).n, phub.child_lookup("h", id).requires
    lines[i] = ("%s %d %s %s"):format(id, count, required.group, required.gpu)
  end
  return table.concat(lines, ", ")
end

labelled.DESCRIPTION = "asleep 1 eu yes, awake 1 eu yes, plain 0 eu yes, static 1 eu yes"

return labelled
