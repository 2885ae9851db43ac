-- The file from which `phub each` resumes: the plan, which is written at once, and then a line for each outcome.
--
-- Lost outcomes do no harm, since their requests are safe to repeat. Each line ends with a full stop, which shows that
-- the line is whole.
local core = require "phub.core"

local jobs = {}

---@alias phub.each.outcome "done"|"gone"|"new"|"refused"|"failed"

---@class phub.each.item
---@field id string
---@field life? string  that may be deleted
---@field failures integer  calls that were rolled back. A key keeps its error, so the next call needs another key
---@field outcome? phub.each.outcome  nil while it is open

---@class phub.each.job
---@field key string
---@field time integer  of the confirmation, as os.time
---@field cluster? phub.cluster_identity  nil in a file of 0.5.0, which ignores that line
---@field call? string[]  the method and its arguments; nil: the job deletes
---@field items phub.each.item[]
---@field path? string
---@field file? file*

local FIRST_LINE = "phub each 1"
local NONE = "-"
local OUTCOMES = { done = true, gone = true, new = true, refused = true, failed = true }

local function escape(byte) return ("%%%02X"):format(byte:byte()) end

local function unescape(hex) return string.char(tonumber(hex, 16)) end

local function line_of(...)
  local words = { ... }
  for i, word in ipairs(words) do words[i] = tostring(word):gsub("[\0- %%\127]", escape) end
  return table.concat(words, " ") .. " .\n"
end

local function words_of(line)
  local words = {}
  for word in (line:match "^(.* )%.\r?$" or ""):gmatch "([^ ]*) " do
    table.insert(words, (word:gsub("%%(%x%x)", unescape)))
  end
  return words
end

local function append(job, text)
  local ok, problem = job.file:write(text)
  if ok then ok, problem = job.file:flush() end
  return not ok and ("%s: %s"):format(job.path, problem) or nil
end

--- Opens the file for outcomes.
---@param job phub.each.job
---@return string? problem
function jobs.open(job)
  local file, problem = io.open(job.path, "ab")
  job.file = file
  return problem or append(job, "\n") -- ends a line that was cut off
end

--- Writes the plan to the disk.
---@param job phub.each.job
---@return string? problem
function jobs.create(job)
  local lines = { FIRST_LINE .. "\n", line_of("key", job.key, job.time) }
  local cluster = assert(job.cluster)
  table.insert(lines, line_of("cluster", cluster.id or NONE, cluster.location or NONE, table.unpack(cluster.nodes)))
  table.insert(lines, job.call and line_of("call", table.unpack(job.call)) or line_of "delete")
  for _, item in ipairs(job.items) do table.insert(lines, line_of("actor", item.id, item.life)) end
  table.insert(lines, line_of("actors", #job.items))
  local partial = ("%s.%s"):format(job.path, job.key)
  local file <close>, problem = io.open(partial, "wb")
  problem = problem or append({ file = file, path = partial }, table.concat(lines))
  problem = problem or select(2, core.publish_file(partial, job.path))
  if problem then os.remove(partial) end
  return problem
end

-- The line of a failure has its number, so two commands that resume one file cannot count a failure twice.
local function apply(item, outcome, failures)
  if outcome == "failed" then item.failures = math.max(item.failures, failures) else item.outcome = outcome end
end

---@param job phub.each.job
---@param item phub.each.item
---@param outcome phub.each.outcome
---@return string? problem
function jobs.record(job, item, outcome)
  apply(item, outcome, item.failures + 1)
  return append(job, line_of(outcome, item.id, item.failures))
end

---@param words string[]
---@return phub.cluster_identity
local function cluster_of(words)
  local function optional(word) return word ~= NONE and word or nil end
  return { id = optional(words[1]), location = optional(words[2]), nodes = { table.unpack(words, 3) } }
end

local function parse(file)
  local plan, items, by_id = {}, {}, {}
  for line in file:lines() do
    local words = words_of(line)
    local kind, id = words[1], words[2]
    if kind == "actor" and id then
      by_id[id] = { id = id, life = words[3], failures = 0 }
      table.insert(items, by_id[id])
    elseif OUTCOMES[kind] and by_id[id] then
      apply(by_id[id], kind, math.tointeger(words[3] or 0) or 0)
    elseif kind then
      plan[kind] = { table.unpack(words, 2) }
    end
  end
  local time = plan.key and math.tointeger(plan.key[2] or "")
  local has_all_items = plan.actors and tonumber(plan.actors[1] or "") == #items
  if not (time and has_all_items and (plan.call or plan.delete)) then return nil end
  local cluster = plan.cluster and cluster_of(plan.cluster)
  return { key = plan.key[1], time = time, cluster = cluster, call = plan.call, items = items }
end

---@param path string
---@return phub.each.job?
---@return string? problem
function jobs.read(path)
  local file <close>, problem = io.open(path, "rb")
  if not file then return nil, problem end
  local is_ours = file:read(#FIRST_LINE) == FIRST_LINE and (file:read "l" or ""):find "^\r?$"
  if not is_ours then return nil, path .. " is no file of phub each" end
  local job = parse(file)
  if not job then return nil, path .. " is cut off or damaged" end
  job.path = path
  return job
end

return jobs
