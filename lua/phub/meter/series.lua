-- The values of the program's metrics on this node.
--
-- A measurement never raises, because an error could suspend an actor. In code that a replay would repeat, measurements
-- are collected in a batch, which is added to the node's values only if that attempt is committed.
local attempts = require "phub.internal.attempts"
local core = require "phub.core"
local owners = require "phub.meter.owners"
local program = require "phub.internal.program"
local prometheus = require "phub.inspect.prometheus"
local schema = require "phub.internal.schema"
local utf8_prefix = require "phub.internal.utf8_prefix"

local series = {}

local find, next = core.meter_find, core.unordered_next

---@class phub.meter.series
---@field key string  its labels as /metrics shows them, so that no two series look alike there
---@field sum number  a float, which cannot wrap around
---@field count integer  of measurements
---@field is_set boolean  in a batch: `sum` replaces the node's value
---@field is_removed? true  in a batch: the node's series ends
---@field position integer  in its group
---@field owner? phub.meter.owner  of a gauge's series: the child that has set it last
---@field [integer] integer?  of a histogram: the measurements that fall into each bucket

---@class phub.meter.group  the series of one metric
---@field [integer] phub.meter.series  in the order of their first use, until one is removed
---@field by_key table<string, phub.meter.series>

---@class phub.meter.metric : phub.meter.group
---@field kind "counter"|"gauge"|"histogram"
---@field name string
---@field help string
---@field labels string[]
---@field buckets? number[]
---@field max_series integer
---@field least number  that a measurement may have
---@field index table  by the name and the value of each label in turn, in the order of `next`: see lua/src/node/series.c
---@field paths table<phub.meter.series, integer>  how many each series has in the index
---@field invalid integer  measurements that were dropped
---@field overflowed integer  measurements that went to the series OVERFLOW

series.OVERFLOW = 'overflow="true"'
series.LARGEST = 0x1.fffffffffffffp1023

local OVERFLOW, LARGEST = series.OVERFLOW, series.LARGEST
local VALUE_BYTES = 100
local MAX_PATHS = 4 -- countless tables of labels have the same key, for example if their values are cut
local NO_LABELS = {}
local ADDS_TO_GAUGE = "a method cannot add to a gauge, because the sum would stay behind when its actor moves. " ..
  "Use a counter, or set the gauge from the actor's state"
local IS_OFFLOADED = package.loaded["phub.internal.offload"] ~= nil

-- ---- Labels

--- The key of the series that has these labels, or nil and the reason why they are wrong.
---@param metric phub.meter.metric
---@param labels any
---@return string?
---@return string?
function series.key_of(metric, labels)
  if labels == nil then labels = NO_LABELS end
  if type(labels) ~= "table" then return nil, "a table of labels expected" end
  local parts, is_declared = {}, {}
  for i, name in ipairs(metric.labels) do
    local value = rawget(labels, name)
    if type(value) == "boolean" then value = tostring(value) end
    local is_finite = math.type(value) and math.abs(value) <= LARGEST
    if is_finite then value = prometheus.number(math.tointeger(value) or value) end
    if value ~= nil and type(value) ~= "string" then
      return nil, ("a string, a finite number or a boolean expected for the label %s"):format(name)
    end
    parts[i] = prometheus.label(name, utf8_prefix(value or "", VALUE_BYTES))
    is_declared[name] = true
  end
  for name in next, labels do
    if not is_declared[name] then return nil, ("the label %s is not declared"):format(schema.show(name)) end
  end
  return table.concat(parts, ",")
end

-- Lets a measurement find the series without making its key.
local function add_path(metric, labels, found)
  local paths = metric.paths[found] or 0
  if paths == MAX_PATHS then return end
  metric.paths[found] = paths + 1
  local node = metric.index
  for name, value in next, labels or NO_LABELS do
    if type(value) == "string" and #value > VALUE_BYTES then return end
    node[name] = node[name] or {}
    node[name][value] = node[name][value] or {}
    node = node[name][value]
  end
  node[node] = found
end

-- ---- Series

--- Returns the series with this key, which it adds if necessary.
---@param group phub.meter.group
---@param key string
---@return phub.meter.series
function series.get(group, key)
  local found = group.by_key[key]
  if found then return found end
  found = { key = key, sum = 0.0, count = 0, is_set = false, position = #group + 1 }
  group.by_key[key] = found
  group[found.position] = found
  return found
end

-- The index is only a cache. Later measurements fill it again.
---@param metric phub.meter.metric
---@param found? phub.meter.series
local function remove(metric, found)
  if not found then return end
  owners.assign(metric, found, nil)
  local last = table.remove(metric)
  if last ~= found then
    metric[found.position] = last
    last.position = found.position
  end
  metric.by_key[found.key] = nil
  metric.paths = {}
  for name in next, metric.index do metric.index[name] = nil end
end

---@param hub string
---@param id string
local function remove_owned(hub, id)
  for found, metric in next, owners.of_hub(hub)[id] or {} do remove(metric, found) end
end

-- A batch has the same limit for the series that the node lacks, so that a long task needs bounded memory.
local function has_room(metric, group, key)
  local count = group.by_key[OVERFLOW] and #group - 1 or #group
  return count < metric.max_series or group.by_key[key] or metric.by_key[key]
end

local function admit(metric, group, key) return series.get(group, has_room(metric, group, key) and key or OVERFLOW) end

local function note_overflow(metric, count)
  if metric.overflowed == 0 then
    core.log("warn", ("the metric %s has reached its max_series of %d: further series share the label %s"):format(
      metric.name, metric.max_series, OVERFLOW))
  end
  metric.overflowed = metric.overflowed + count
end

-- ---- Batches

---@class phub.meter.batch
---@field groups table<phub.meter.metric, phub.meter.group|{ invalid: integer }>
---@field owner? phub.meter.owner  of the gauges' series that it sets
---@field ended? phub.meter.owner  its series end
local Batch = {}

local function merge(metric, part, owner)
  if part.is_removed then return remove(metric, metric.by_key[part.key]) end
  local total = admit(metric, metric, part.key)
  total.sum = part.is_set and part.sum or total.sum + part.sum
  total.count = total.count + part.count
  for bucket = 1, metric.buckets and #metric.buckets or 0 do
    total[bucket] = (total[bucket] or 0) + (part[bucket] or 0)
  end
  if part.is_set then owners.assign(metric, total, owner) end
  if total.key == OVERFLOW then note_overflow(metric, part.count) end
end

--- Adds the committed batches to the node's values. A commit cannot run Lua, so this precedes all that depends on
--- them: a read, and a change of a gauge.
function series.settle()
  for batch in core.meter_take do
    for metric, group in next, batch.groups do
      metric.invalid = metric.invalid + group.invalid
      for _, part in ipairs(group) do merge(metric, part, batch.owner) end
    end
    if batch.ended then remove_owned(batch.ended.hub, batch.ended.id) end
  end
end

---@param hub string
---@param id? string  nil: all children of the hub
local function release(hub, id)
  series.settle()
  if id then return remove_owned(hub, id) end
  for each in next, owners.of_hub(hub) do remove_owned(hub, each) end
end

function Batch:__call()
  series.settle() -- batches must not pile up on a node that nobody scrapes
  if self.owner then owners.watch(self.owner.hub, release) end
  return core.meter_hold(self)
end

-- The end of a state is a batch too, so that it takes effect with its commit, and after the child's earlier batches.
function attempts.state_ended(hub, id)
  if not owners.of_hub(hub) then return end
  series.settle()
  return core.meter_hold { groups = {}, ended = { hub = hub, id = id } }
end

local function group_in(attempt, metric)
  attempt.measures = attempt.measures or setmetatable({ groups = {} }, Batch)
  local groups = attempt.measures.groups
  groups[metric] = groups[metric] or { by_key = {}, invalid = 0 }
  return groups[metric]
end

-- ---- Measurements

local function reject(metric, group, problem)
  program.warn_once(program.place(), "%s is not measured: %s", metric.name, problem)
  group.invalid = group.invalid + 1
end

-- Returns the series of the node or of the attempt's batch, or nil for an invalid measurement.
local function resolve(metric, attempt, found, is_valid, labels, is_set)
  local group = attempt and group_in(attempt, metric) or metric
  local owner = attempt and metric.kind == "gauge" and attempts.owner()
  local key, problem
  if IS_OFFLOADED then
    problem = "a function of process.offload cannot measure. Return the number, and measure in the caller"
  elseif owner and not is_set then
    problem = ADDS_TO_GAUGE
  elseif not is_valid then
    problem = metric.least == 0 and "a finite number of at least 0 expected" or "a finite number expected"
  elseif found then
    key = found.key
  else
    key, problem = series.key_of(metric, labels)
    if metric.by_key[key] then add_path(metric, labels, metric.by_key[key]) end
  end
  if not key then return reject(metric, group, problem) end
  found = admit(metric, group, key)
  found.is_removed = nil
  if owner then attempt.measures.owner = owner end
  if found.key == OVERFLOW and not attempt then note_overflow(metric, 1) end
  return found
end

--- Returns the function of a gauge that removes a series.
---@param metric phub.meter.metric
---@return fun(self: any, labels?: phub.meter.labels)
function series.remover(metric)
  return function(_, labels)
    local attempt = attempts.current and attempts.current()
    local group = attempt and group_in(attempt, metric) or metric
    local key, problem = series.key_of(metric, labels)
    if not key then return reject(metric, group, problem) end
    series.settle()
    if not attempt then return remove(metric, metric.by_key[key]) end
    if not has_room(metric, group, key) then return end -- neither the batch nor the node has that series
    local part = series.get(group, key)
    part.sum = 0.0
    part.is_set = true
    part.is_removed = true
  end
end

--- Returns the function of a metric that adds a value, or sets it.
---@param metric phub.meter.metric
---@param is_set boolean
---@return fun(self: any, value: number, labels?: phub.meter.labels)
function series.measurer(metric, is_set)
  local index, least, buckets = metric.index, metric.least, metric.buckets
  local is_gauge = metric.kind == "gauge"
  return function(_, value, labels)
    if is_gauge then series.settle() end -- first, because it may remove the series
    local found, is_valid, may_be_callback = find(index, labels, value, least)
    local attempt = may_be_callback and attempts.current and attempts.current()
    if attempt or not (found and is_valid) then
      found = resolve(metric, attempt, found, is_valid, labels, is_set)
      if not found then return end
    end
    if is_set then
      found.sum, found.is_set = 0.0, true
      if found.owner then owners.assign(metric, found, nil) end
    end
    found.sum = found.sum + value
    found.count = found.count + 1
    if not buckets then return end
    for bucket = 1, #buckets do
      if value <= buckets[bucket] then
        found[bucket] = (found[bucket] or 0) + 1
        return
      end
    end
  end
end

return series
