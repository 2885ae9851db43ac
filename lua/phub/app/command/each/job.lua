-- The file from which `phub each` resumes: the plan, which is written at once, and then a line for each outcome.
--
-- Lost outcomes do no harm, since their requests are safe to repeat. Each line ends with a full stop, which shows that
-- the line is whole. An outcome names its actor by id and by POSITION/CHECKSUM, so reading the file keeps no ids.
local core = require "phub.app.core"
local progress = require "phub.app.command.each.progress"
local task = require "phub.app.find.task"

local jobs = {}

---@alias phub.each.outcome "done"|"gone"|"new"|"refused"|"failed"

---@class phub.each.item
---@field id string
---@field life? string  that may be deleted
---@field is_callable? boolean  when it was listed
---@field number? integer  its position in the job
---@field failures? integer  calls that were rolled back. A key keeps its error, so the next call needs another key
---@field outcome? phub.each.outcome  nil while it is open

---@class phub.each.job
---@field key string
---@field time integer  of the confirmation, as os.time
---@field cluster? phub.cluster_identity  nil in a file of 0.5.0, which ignores that line
---@field call? string[]  the method and its arguments; nil: the job deletes
---@field digest? string  of the command line of a call (repeats.lua)
---@field erases? boolean  its line replaces that of a deletion, so 0.5.0 refuses the file
---@field counts table<string, integer>  `total`, `open`, and those of the final outcomes
---@field progress phub.each.progress  of earlier commands
---@field checksum? integer  of the ids in their order, once the file has them
---@field path string
---@field file? file*

local FIRST_LINE = "phub each 1"
local LINES_PER_WRITE = 1000
local NONE = "-"
local OUTCOMES = { done = true, gone = true, new = true, refused = true, failed = true }

local function escape(byte) return ("%%%02X"):format(byte:byte()) end

local function line_of(...)
  local words = { ... }
  for i, word in ipairs(words) do words[i] = tostring(word):gsub("[\0- %%\127]", escape) end
  return table.concat(words, " ") .. " .\n"
end

local function words_of(line)
  local words = {}
  for word in (line:match "^(.* )%.\r?$" or ""):gmatch "([^ ]*) " do
    table.insert(words, (core.percent_decode(word)))
  end
  return words
end

local function append(job, text)
  local ok, problem = job.file:write(text)
  if ok then ok, problem = job.file:flush() end
  return not ok and ("%s: %s"):format(job.path, problem) or nil
end

---@param path string
---@param key string
---@param call? string[]
---@param total integer
---@return phub.each.job
function jobs.new(path, key, call, total)
  local counts = { total = total, open = total, done = 0, gone = 0, new = 0, refused = 0 }
  return { path = path, counts = counts, progress = progress.new(), key = key, call = call, time = os.time() }
end

--- Opens the file for outcomes.
---@param job phub.each.job
---@return string? problem
function jobs.open(job)
  local file, problem = io.open(job.path, "ab")
  job.file = file
  return problem or append(job, "\n") -- ends a line that was cut off
end

local function extend_checksum(checksum, id) return ((">I4"):unpack(core.digest("sha256", checksum .. " " .. id))) end

local function write_plan(target, job, list)
  local lines = { FIRST_LINE .. "\n", line_of("key", job.key, job.time) }
  local cluster = assert(job.cluster)
  table.insert(lines, line_of("cluster", cluster.id or NONE, cluster.location or NONE, table.unpack(cluster.nodes)))
  table.insert(lines, line_of("locations", table.unpack(cluster.member_locations or {})))
  if job.digest then table.insert(lines, line_of("digest", job.digest)) end
  local deletion = job.erases and "erase" or "delete"
  table.insert(lines, job.call and line_of("call", table.unpack(job.call)) or line_of(deletion))
  job.checksum = 0
  for item in list:items() do
    job.checksum = extend_checksum(job.checksum, item.id)
    table.insert(lines, line_of("actor", item.id, item.life))
    if #lines == LINES_PER_WRITE then
      local problem = append(target, table.concat(lines))
      if problem then return problem end
      lines = {}
      core.yield()
    end
  end
  return append(target, table.concat(lines) .. line_of("actors", list.count))
end

--- Writes the plan to the disk.
---@param job phub.each.job
---@param list phub.each.list
---@return string? problem
function jobs.create(job, list)
  local partial = ("%s.%s"):format(job.path, job.key)
  local file <close>, problem = io.open(partial, "wb")
  problem = problem or write_plan({ file = file, path = partial }, job, list)
  problem = problem or select(2, core.publish_file(partial, job.path))
  if problem then os.remove(partial) end
  return problem
end

local function count(job, outcome)
  job.counts[outcome] = job.counts[outcome] + 1
  job.counts.open = job.counts.open - 1
end

---@param job phub.each.job
---@param item phub.each.item
---@param outcome phub.each.outcome
---@return string? problem
function jobs.record(job, item, outcome)
  if outcome == "failed" then item.failures = item.failures + 1 else count(job, outcome) end
  return append(job, line_of(outcome, item.id, item.failures, item.number .. "/" .. job.checksum))
end

-- Several processes may share the iterator.
local function read_items(job, file, is_open)
  local number, pace = 0, task.pacer()
  assert(file:seek "set")
  return function()
    while number < job.counts.total do
      local words = words_of(assert(file:read "l", "the job's file was cut off"))
      if words[1] == "actor" and words[2] then
        number = number + 1
        local item = { id = words[2], life = words[3], number = number }
        job.progress:apply(item)
        if is_open == (item.outcome == nil) then return item end
      end
      pace()
    end
  end
end

--- Iterates over the items that earlier commands have left open.
---@param job phub.each.job
---@param file file*  the job's, for reading
---@return fun(): phub.each.item?
function jobs.open_items(job, file) return read_items(job, file, true) end

---@param words string[]
---@param member_locations? string[]
---@return phub.cluster_identity
local function cluster_of(words, member_locations)
  local function optional(word) return word ~= NONE and word or nil end
  return { id = optional(words[1]), location = optional(words[2]), nodes = { table.unpack(words, 3) },
    member_locations = member_locations }
end

-- Positions do not hold in a list that somebody has edited.
local function actor_of(words, checksum)
  local number, of = (words[4] or ""):match "^(%d+)/(%d+)$"
  return of and tonumber(of) == checksum and math.tointeger(number) or words[2]
end

local function parse(path, file)
  local plan, total, outcomes, pace = {}, 0, progress.new(), task.pacer()
  local checksum = 0
  for line in file:lines() do
    local words = words_of(line)
    local kind, id = words[1], words[2]
    if kind == "actor" and id then
      total = total + 1
      checksum = extend_checksum(checksum, id)
    elseif OUTCOMES[kind] and id then
      outcomes:add(actor_of(words, checksum), kind, math.tointeger(words[3] or 0) or 0)
    elseif kind then
      plan[kind] = { table.unpack(words, 2) }
    end
    pace()
  end
  local time = plan.key and math.tointeger(plan.key[2] or "")
  local has_all_items = plan.actors and tonumber(plan.actors[1] or "") == total
  if not (time and has_all_items and (plan.call or plan.delete or plan.erase)) then return nil end
  local job = jobs.new(path, plan.key[1], plan.call, total)
  job.time = time
  job.checksum = checksum
  job.digest = plan.digest and plan.digest[1]
  job.erases = plan.erase ~= nil
  job.cluster = plan.cluster and cluster_of(plan.cluster, plan.locations)
  job.progress = outcomes
  for item in read_items(job, file, false) do
    count(job, item.outcome)
    pace()
  end
  return job
end

---@param path string
---@param file file*  of that path, at its beginning
---@return phub.each.job?
---@return string? problem
function jobs.read(path, file)
  local is_ours = file:read(#FIRST_LINE) == FIRST_LINE and (file:read "l" or ""):find "^\r?$"
  if not is_ours then return nil, path .. " is no file of phub each" end
  local job = parse(path, file)
  if not job then return nil, path .. " is cut off or damaged" end
  return job
end

return jobs
