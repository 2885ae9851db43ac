-- `phub verify`: has all nodes verify their directories, and waits for the repairs. With a file, see verify_file.lua.
local command = require "phub.command"
local core = require "phub.core"
local links = require "phub.command.base.link"
local out = require "phub.command.base.print"

local POLL_MS, PROGRESS_MS = 100, 1000

local LOSS = "children may have lost acknowledged writes. See phub status. Restore a backup or use --accept-loss"
local ABSENCE = "not verified. Start the node, or name it with --without if you are replacing or removing it"

---@alias phub.verify.outcome "intact"|"repaired"|"accepted"|"skipped"|"damaged"|"loss"|"absent"|"unknown"

local IS_SUCCESS = { intact = true, repaired = true, accepted = true, skipped = true }

---@class phub.verify.result
---@field node string
---@field hub? string
---@field copies? integer
---@field outcome phub.verify.outcome
---@field detail? string

---@class phub.verify.job  one directory
---@field first phub.verification  from before the pass
---@field last phub.verification
---@field activity? string
---@field active_at number  when `activity` last changed
---@field result? phub.verify.result

---@param status? phub.verification
---@return string
local function describe(status)
  if not status then return "does not answer" end
  if status.storage_error == "storage_damaged" then return "writes new files" end
  if status.storage_error then return ("cannot write its storage (%s)"):format(status.storage_error) end
  if status.running then return ("has read %d copies (%d%%)"):format(status.copies, status.percent) end
  if status.missing_copies > 0 then return ("waits for %d copies from other nodes"):format(status.missing_copies) end
  return "waits for its cluster"
end

---@param job phub.verify.job
---@param outcome phub.verify.outcome
---@param detail? string
local function finish(job, outcome, detail)
  local last = job.last
  job.result = { node = last.node, hub = last.hub, copies = last.copies, outcome = outcome, detail = detail }
end

---@param job phub.verify.job
---@param status? phub.verification
---@param patience_ms number
local function advance(job, status, patience_ms)
  job.last = status or job.last
  if status and status.run ~= job.first.run then return finish(job, "unknown", "the node has restarted") end
  if status and not status.running then
    local had_damage = job.first.damaged or status.findings > job.first.findings
    if status.irreparable_copies > 0 then
      return finish(job, "damaged", ("copies without a replica: %d. The node's log names the children"):format(
        status.irreparable_copies))
    end
    if not status.damaged then return finish(job, had_damage and "repaired" or "intact") end
  end
  local activity = describe(status)
  if activity ~= job.activity then
    job.activity = activity
    job.active_at = core.now()
  elseif core.now() - job.active_at > patience_ms then
    finish(job, job.last.damaged and "damaged" or "unknown", "no progress: the node " .. activity)
  end
end

---@param survey phub.verification.survey
---@param job phub.verify.job
---@return phub.verification?
local function status_of(survey, job)
  for _, status in ipairs(survey.storages) do
    if status.node == job.first.node and status.hub == job.first.hub then return status end
  end
  return nil
end

---@param link phub.command.link
---@param jobs phub.verify.job[]
---@param patience_ms number
---@return phub.verification.survey?  the last one
---@return phub.error?
local function await_jobs(link, jobs, patience_ms)
  local shown_at = core.now()
  while true do
    core.sleep(POLL_MS)
    local survey, err = link:ask { "verify" }
    if not survey then return nil, err end
    local activities = {}
    for _, job in ipairs(jobs) do
      if not job.result then advance(job, status_of(survey, job), patience_ms) end
      if not job.result then table.insert(activities, job.first.node .. " " .. job.activity) end
    end
    if not activities[1] then return survey end
    if core.now() - shown_at >= PROGRESS_MS then
      out.complain(table.concat(activities, "; "))
      shown_at = core.now()
    end
  end
end

-- A node may report a loss after its own pass, when another node's pass finds the last copy unreadable.
---@param job phub.verify.job
---@param status phub.verification
local function note_loss(job, status)
  if status.unaccepted_losses == 0 then return end
  local result = assert(job.result)
  if IS_SUCCESS[result.outcome] then return finish(job, "loss", LOSS) end
  result.detail = ("%s; %s"):format(result.detail, LOSS)
end

---@param results phub.verify.result[]
---@param hub string
---@param node string
---@return boolean
local function has_result(results, hub, node)
  for _, result in ipairs(results) do
    if result.node == node and (result.hub or hub) == hub then return true end
  end
  return false
end

---@param results phub.verify.result[]
---@param survey phub.verification.survey
local function add_unverified(results, survey)
  for node, message in pairs(survey.errors) do
    table.insert(results, { node = node, outcome = "unknown", detail = message })
  end
  for _, status in ipairs(survey.storages) do
    for _, node in ipairs(status.absent_members) do
      if not has_result(results, status.hub, node) then
        table.insert(results, { node = node, hub = status.hub, outcome = "absent", detail = ABSENCE })
      end
    end
  end
end

---@param results phub.verify.result[]
---@param databases phub.verification.database[]
local function add_databases(results, databases)
  for _, status in ipairs(databases) do
    local result = { node = status.node, hub = status.hub, outcome = "accepted" }
    if status.unaccepted_losses > 0 then
      result.outcome = "loss"
      result.detail = LOSS
    end
    table.insert(results, result)
  end
end

---@param results phub.verify.result[]
---@param node? string
local function excuse_absence(results, node)
  for _, result in ipairs(results) do
    if result.node == node and result.outcome == "absent" then
      result.outcome = "skipped"
      result.detail = "the node is absent"
    end
  end
end

---@param results phub.verify.result[]
local function show(results)
  local lines = { { "HUB", "NODE", "COPIES", "RESULT" } }
  for _, result in ipairs(results) do
    local text = result.detail and ("%s: %s"):format(result.outcome, result.detail) or result.outcome
    table.insert(lines, { result.hub or "-", result.node, tostring(result.copies or "-"), text })
  end
  out.columns(lines)
end

---@param given table
---@param patience_ms number
---@return integer
local function verify_cluster(given, patience_ms)
  local link, problem = links.open(given.at)
  if not link then
    out.complain(assert(problem))
    return command.UNREACHABLE
  end
  local survey, err = link:ask { "verify", given.hub or false, true, given["accept-loss"] }
  if not survey then return command.failed(assert(err)) end
  local jobs, results = {}, {}
  for i, status in ipairs(survey.storages) do jobs[i] = { first = status, last = status, active_at = core.now() } end
  local last, failure = await_jobs(link, jobs, patience_ms)
  if not last then return command.failed(assert(failure)) end

  for i, job in ipairs(jobs) do
    note_loss(job, status_of(last, job) or job.last)
    results[i] = job.result
  end
  add_databases(results, survey.databases or {})
  add_unverified(results, survey)
  excuse_absence(results, given.without)
  if not results[1] then
    out.complain("no reachable node has a storage directory" .. (given.hub and " for the hub " .. given.hub or ""))
    return command.NO
  end
  if given.json then out.json(results) else show(results) end
  for _, result in ipairs(results) do
    if not IS_SUCCESS[result.outcome] then return command.NO end
  end
  return command.DONE
end

---@param given table
---@return integer
local function run(given)
  if given[1] then return require "phub.command.verify.file"(given[1], given.json) end
  local seconds = tonumber(given.timeout or "60")
  if not seconds or seconds <= 0 then return command.misused "--timeout: a number of seconds expected" end
  local code = command.NO
  require "phub".run(function() code = verify_cluster(given, seconds * 1000.0) end)
  return code
end

return {
  summary = "checks and repairs the stored copies on all nodes, or checks a backup or an archive",
  notes = [[
Without FILE, each reachable node reads its whole storage directory, and replaces damaged copies with those of the other
nodes. The cluster keeps serving. Run this command before you replace a disk or remove a node.
Exits with 1 if damage remains, if writes may have been lost, or if a member is absent or could not be verified.]],
  arguments = "[FILE|DIR]",
  most = 1,
  asks = false,
  options = {
    at = { value = "NODE", help = "the name or address of a node (default: PHUB_NODE, or a local node)" },
    hub = { value = "HUB", help = "only this hub" },
    without = { value = "NODE", help = "succeed although the member of this name is absent" },
    ["accept-loss"] = { help = "clear the losses reported so far, here and in phub status" },
    timeout = { value = "SECONDS", help = "how long to wait for a node that makes no progress (default: 60)" },
    json = { help = "print JSON" },
  },
  run = run,
}
