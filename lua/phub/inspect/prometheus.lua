-- The metrics of this node in the text format of Prometheus, version 0.0.4.
--
-- Totals of the node have no labels. The names of those for each hub begin with phub_hub_, and have the label `hub`.
local core = require "phub.core"
local census = require "phub.inspect.census"
local extension = require "phub.inspect.extension"
local hex = require "phub.internal.hex_escapes"
local last_backup = require "phub.backup.node.stamps".last_backup
local metrics = require "phub.inspect.metrics"
local problem_kinds = require "phub.inspect.problem_kinds"
local problems = require "phub.inspect.problems"
local sorted_keys = require "phub.internal.sorted_keys"
local stored = require "phub.inspect.stored"

local prometheus = {}

---@alias phub.prometheus.add fun(value: number|boolean, labels?: string, suffix?: string)

local REASONS = { "backoff", "blocked", "labels", "moving", "node_down", "partitioned", "state" }

-- Name, key in phub.hub_stats, and help.
local HUB_GAUGES = {
  { "children", "children", "Children that should run in the hub, on any node." },
  { "local_children", "local_children", "Children that this node runs or is about to start." },
  { "nodes", "nodes", "Nodes in view that may run children of the hub." },
  { "missing_nodes", "missing_nodes", "Nodes that are down, and for which children wait." },
  { "single_copy_states", "single_copy_states", "Saved states with only one copy, although there are other members." },
  { "partitioned", "partitioned", "1 if the hub has no quorum on this node." },
  { "storage_failing", "storage_failing", "1 if the hub cannot write its storage on this node." },
  { "mismatched", "mismatched", "1 if the hub does not work with the others, because their strategies differ." },
  { "drained", "drained", "1 if this node is drained." },
}

local ESCAPES = { ["\\"] = "\\\\", ['"'] = '\\"', ["\n"] = "\\n" }

-- Prometheus rejects the whole answer if one label is not UTF-8.
---@param name string
---@param value string
---@return string
local function label(name, value)
  if not utf8.len(value) then value = value:gsub("[\x80-\xFF]+", hex) end
  value = value:gsub("[\0-\9\11-\31\127]", hex)
  return ('%s="%s"'):format(name, (value:gsub('[\\"\n]', ESCAPES)))
end

-- With a decimal point, whatever the locale is.
---@param value number|boolean
---@return string
local function number(value)
  if type(value) == "boolean" then return value and "1" or "0" end
  if math.type(value) == "integer" then return ("%d"):format(value) end
  return (("%.14g"):format(value):gsub("[^0-9e+-]+", "."))
end

-- Writes the heading of a metric, and returns the function that adds its samples.
---@param lines string[]
---@param name string
---@param kind "gauge"|"counter"|"histogram"
---@param help string
---@return phub.prometheus.add
local function family(lines, name, kind, help)
  lines[#lines + 1] = ("# HELP phub_%s %s\n# TYPE phub_%s %s\n"):format(name, help, name, kind)
  return function(value, labels, suffix)
    lines[#lines + 1] = ("phub_%s%s%s %s\n"):format(name, suffix or "", labels and "{" .. labels .. "}" or "",
      number(value))
  end
end

---@param add phub.prometheus.add
---@param labels string
---@param histogram phub.histogram
local function add_histogram(add, labels, histogram)
  local count = 0
  for i, n in ipairs(histogram.buckets) do
    local bound = histogram.bounds[i]
    count = count + n
    add(count, ('%s,le="%s"'):format(labels, bound and number(bound) or "+Inf"), "_bucket")
  end
  add(histogram.sum, labels, "_sum")
  add(count, labels, "_count")
end

---@param waiting table<phub.hub, table<string, integer>>
---@return fun(add: phub.prometheus.add, labels: string, stats: phub.hub_stats)
local function problem_writer(waiting)
  local by_id = {}
  for hub, counts in pairs(waiting) do by_id[hub.hub_id] = counts end
  local list = problems.here(by_id)
  return function(add, hub, stats)
    for _, kind in ipairs(problem_kinds) do
      local count = 0
      for _, problem in ipairs(list) do
        if problem.hub == stats.hub.hub_id and problem.kind == kind.name then count = count + problem.count end
      end
      add(count, table.concat({ hub, label("kind", kind.name), label("severity", kind.severity) }, ","))
    end
  end
end

---@param lines string[]
local function write_hubs(lines)
  local waiting, all = census.recent_waiting(core.hubs()), metrics.of_hubs()
  if not all[1] then return end

  ---@param write fun(add: phub.prometheus.add, labels: string, stats: phub.hub_stats)
  local function for_hubs(name, kind, help, write)
    local add = family(lines, "hub_" .. name, kind, help)
    for _, stats in ipairs(all) do write(add, label("hub", stats.hub.hub_id), stats) end
  end

  for _, gauge in ipairs(HUB_GAUGES) do
    for_hubs(gauge[1], "gauge", gauge[3], function(add, hub, stats) add(stats[gauge[2]], hub) end)
  end
  for_hubs("problems", "gauge", "Above 0 while `phub status` lists a problem of this kind for this node.",
    problem_writer(waiting))
  for_hubs("waiting_children", "gauge", "Children that run on no node in view, by what they wait for.",
    function(add, hub, stats)
      local counts = waiting[stats.hub]
      for _, reason in ipairs(counts and REASONS or {}) do
        add(counts[reason] or 0, hub .. "," .. label("reason", reason))
      end
    end)
  for_hubs("sleeping_children", "gauge", "Children that sleep, on any node in view.", function(add, hub, stats)
    if waiting[stats.hub] then add(waiting[stats.hub].asleep or 0, hub) end
  end)
  for_hubs("stored_bytes", "gauge", "Data in this node's directory, or in the database. `keys` includes replies.",
    function(add, hub, stats)
      local sums = stored.sums(stats.hub)
      for _, part in ipairs(sorted_keys(sums)) do add(sums[part], hub .. "," .. label("part", part)) end
    end)
  for_hubs("verification_age_seconds", "gauge", "Time since this node has last verified its whole storage directory.",
    function(add, hub, stats)
      local status = core.hub_verification(stats.hub)
      if status then add(status.age_seconds, hub) end
    end)
  for_hubs("storage_damage_total", "counter", "How often this node has met damage in its storage directory.",
    function(add, hub, stats)
      local status = core.hub_verification(stats.hub)
      if status then add(status.findings, hub) end
    end)
  for_hubs("last_backup_timestamp_seconds", "gauge", "The instant of the last `phub backup`, or 0 if there was none.",
    function(add, hub, stats)
      local time = last_backup:read(stats.hub.hub_id)
      if time then add(time, hub) end
    end)
  for i, counter in ipairs(all[1].counters) do
    for_hubs(counter.name .. "_total", "counter", counter.help,
      function(add, hub, stats) add(stats.counters[i].value, hub) end)
  end
  for_hubs("calls_total", "counter", "Calls of children from this node that have ended, with a reply or an error.",
    function(add, hub, stats) add(stats.calls.count, hub) end)
  for_hubs("call_errors_total", "counter", "Calls of children from this node that have failed, by error code.",
    function(add, hub, stats)
      stats.call_errors.timeout = stats.call_errors.timeout or 0 -- so that a ratio of errors exists from the start
      for _, code in ipairs(sorted_keys(stats.call_errors)) do
        add(stats.call_errors[code], hub .. "," .. label("code", code))
      end
    end)
  for_hubs("call_duration_seconds", "histogram", "Time from a call of a child until its reply or error.",
    function(add, hub, stats) add_histogram(add, hub, stats.calls) end)
  for_hubs("commit_duration_seconds", "histogram", "Time from a change of a durable state until it is committed.",
    function(add, hub, stats) add_histogram(add, hub, stats.commits) end)
end

-- For the sections of the layers above.
prometheus.label, prometheus.family, prometheus.add_histogram = label, family, add_histogram
prometheus.sorted_keys, prometheus.number = sorted_keys, number

local sections = {} ---@type fun(lines: string[])[]

--- Adds metrics of a layer above this one. `write` appends them to the text, with `prometheus.family`.
---@param write fun(lines: string[])
function prometheus.add_section(write) sections[#sections + 1] = write end

--- May wait for up to a second, while children are counted.
---@return string
function prometheus.text()
  local lines, values = {}, metrics.read()
  for _, metric in ipairs(metrics.totals()) do family(lines, table.unpack(metric))(values[metric[1]]) end
  family(lines, "build_info", "gauge", "Always 1. The labels give the versions of phub and Lua, and the node's name.")(
    1, table.concat({ label("version", core.version), label("lua", _VERSION:match "[%d.]+"),
      label("node", core.node_self()) }, ","))
  write_hubs(lines)
  extension.write_metrics(lines)
  for _, write in ipairs(sections) do write(lines) end
  return table.concat(lines)
end

return prometheus
