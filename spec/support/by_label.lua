-- A custom distribution strategy. A child that was started with `metadata = { needs = "gpu" }` runs on nodes with names such as
-- gpu1@... or gpu-two@... All other children run on any node.
local consistent_hashing = require "phub".strategy.distribution.consistent_hashing

local by_label = { name = "by_label", version = 1, options = {} }

local function label(node) return node:match "^%a+" end

local function needed_by(hub, id)
  local _, _, metadata = hub:child_lookup(id, { with_metadata = true })
  return metadata and metadata.needs or "any"
end

function by_label.init() end

function by_label.children_init(_, _, _, options)
  local needs = options.metadata and options.metadata.needs
  if needs == nil or type(needs) == "string" then return true end
  return nil, "metadata.needs is the label of a node"
end

-- Children with the same requirement are spread over the matching nodes by consistent hashing.
function by_label.belongs_to(_, hub, ids, instances, nodes)
  local alike, places = {}, {}
  for _, id in ipairs(ids) do
    local needs = needed_by(hub, id)
    alike[needs] = alike[needs] or {}
    table.insert(alike[needs], id)
  end
  for needs, some in pairs(alike) do
    local fit = {}
    for _, node in ipairs(nodes) do
      if needs == "any" or label(node) == needs then fit[#fit + 1] = node end
    end
    for id, list in pairs(consistent_hashing:belongs_to(hub, some, instances, fit)) do places[id] = list end
  end
  return places
end

return by_label
