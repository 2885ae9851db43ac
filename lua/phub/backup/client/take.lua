-- Writes one hub, as it is at one instant, to a file. The file gets its name only when it is written.
local backup_file = require "phub.backup.format.file"
local backup_session = require "phub.backup.client.session"
local core = require "phub.core"
local gaps = require "phub.backup.format.gaps"
local notices = require "phub.backup.notices"
local read_directories = require "phub.backup.client.snapshots"

local take = {}

local RETRY_MS, DEFAULT_TIMEOUT_MS, RECORD_MS = 1000, 30000, 20000

-- The limits of the pause. The last one allows for two writes of 10 s, after which a disk counts as failing.
local PAUSES_MS = { 900, 5000, 25000 }

-- Errors that may end with a change of members, a faster answer, or the repair of a storage.
local IS_TEMPORARY = {
  busy = true, timeout = true, node_receive_timeout = true, noconnection = true, not_alive = true,
  storage_incomplete = true, storage_damaged = true,
  storage_full = true, -- the next plan provides for that disk
}

---@class phub.backup.summary
---@field children integer
---@field states integer
---@field warnings? string[]  about nodes whose data had to be taken from the others
---@field gaps? phub.backup.gap[]
---@field may_be_repaired? boolean  a child is left out that the nodes have not given up
---@field ruined? string[]  all children that are left out
---@field cluster? integer  the id
---@field is_converted? boolean  the database may have sealed keys
---@field has_slow_disk? boolean
---@field plan? phub.backup.plan
---@field hub? string
---@field time? integer  in ms since 1970. The file has nothing that was requested later
---@field file? string
---@field bytes? integer

---@param remote phub.backup.remote
---@param writer phub.backup.writer
---@param summary phub.backup.summary
---@return phub.backup.summary?, phub.error?
local function read_database(remote, writer, summary)
  local node = remote.plan.nodes[1]
  writer.unmatched_segments = {}
  local ok, problem = remote:download(node, function(entries) return writer:write(entries) end)
  for _, id in pairs(writer.unmatched_segments) do
    if id then writer.damaged[id] = true end
  end
  if ok then return summary end
  return nil, problem and backup_session.error_at(node, problem)
end

---@param remote phub.backup.remote
---@param pause_ms integer
---@return any, phub.error?  of a database, the summary
local function open_snapshots(remote, pause_ms)
  if remote.plan.has_database then return remote:step "begin_backup" end
  return remote:ask("snapshot", remote.id, remote.plan, pause_ms, remote.plan.unflushed)
end

---@param remote phub.backup.remote
---@param workspace string  the file is `backup` in this directory
---@param pause_ms integer
---@return phub.backup.summary?, phub.error?
local function write_file(remote, workspace, pause_ms)
  local opened, err = open_snapshots(remote, pause_ms)
  if not opened then return nil, err end
  local time = core.wall() + 1
  local is_converted = remote.plan.is_converted or remote.plan.has_database and opened.is_converted
  local writer <close>, problem =
    backup_file.create(workspace .. "/backup", remote.plan.hub, time // 1000, nil, is_converted)
  if not writer then return nil, core.error("io", problem) end
  local summary, failure
  if remote.plan.has_database then
    summary, failure = read_database(remote, writer, opened)
    if summary then summary, failure = gaps.find_in_database(remote.link, remote.plan.hub, summary) end
  else
    summary, failure = read_directories(remote, writer, workspace)
  end
  if summary then gaps.add_damaged(summary, writer.damaged or {}) end
  if summary then writer:finish(summary.children, summary.states, summary.gaps) end
  if writer.problem then return nil, core.error("io", "the file cannot be written: " .. writer.problem) end
  if not summary then return nil, failure end
  if summary.gaps and remote.plan.has_database then
    remote:ask("all", remote.plan.listeners, "damaged_keys", remote.plan.hub, summary.gaps)
  end
  summary.hub = remote.plan.hub
  summary.plan = remote.plan
  summary.has_slow_disk = remote.has_slow_disk
  summary.time = time
  summary.bytes = writer.bytes
  return summary
end

---@param summary? phub.backup.summary
---@param err? phub.error
---@return string?
local function reason_to_retry(summary, err)
  if err and IS_TEMPORARY[err.code] then return err.message end
  if summary and summary.may_be_repaired then return "a child is damaged on all disks that were read" end
  return nil
end

--- The hub pauses for a slow disk only if the backup has failed without that disk.
---@param link phub.command.link
---@param options phub.backup.options
---@param workspace string
---@return phub.backup.summary?, phub.error?
local function attempt(link, options, workspace)
  local summary, failure, reason
  for _, pause_ms in ipairs(PAUSES_MS) do
    if reason then notices.warn(reason .. "; trying again with a longer pause") end
    local remote <close>, err = backup_session.open(link, options.hub, true)
    if not remote then return nil, err end
    summary, failure = write_file(remote, workspace, pause_ms)
    reason = reason_to_retry(summary, failure)
    if not reason or not remote.has_slow_disk or options.pauses_briefly then break end
  end
  return summary, failure
end

---@class phub.backup.options
---@field hub? string
---@field is_kept? boolean  it gets its name, and counts as the last backup in the metrics, only if it has no gaps
---@field pauses_briefly? boolean  even if a slow disk is needed
---@field timeout_ms? number  for further attempts. It begins at the first failure, since an attempt may take hours

--- Writes the file `backup` in the workspace, and does not sync it.
---@param link phub.command.link
---@param options phub.backup.options
---@param workspace string
---@return phub.backup.summary?, phub.error?
function take.draft(link, options, workspace)
  local summary, err = attempt(link, options, workspace)
  local deadline = core.now() + (options.timeout_ms or DEFAULT_TIMEOUT_MS)
  while reason_to_retry(summary, err) and core.now() < deadline do
    local is_connected = core.node_list()[1] ~= nil
    if not is_connected then break end
    notices.warn(reason_to_retry(summary, err) .. "; trying again")
    core.sleep(RETRY_MS)
    summary, err = attempt(link, options, workspace)
  end
  return summary, err
end

--- Tells the nodes of a complete backup, for their metrics.
---@param link phub.command.link
---@param summary phub.backup.summary
function take.record(link, summary)
  local plan, time = assert(summary.plan), summary.time // 1000
  local _, err = link:ask({ "backup", "all", plan.listeners, "finished", plan.hub, time, plan.nodes[1] }, RECORD_MS)
  if err then notices.warn("the backup is complete, but its time is not recorded for the metrics: " .. err.message) end
end

---@param link phub.command.link
---@param path string
---@param options phub.backup.options
---@return phub.backup.summary?, phub.error?
function take.file(link, path, options)
  local workspace, problem = core.make_private_directory(path .. ".partial-XXXXXX")
  if not workspace then return nil, core.error("io", ("%s: %s"):format(path, problem)) end
  local _ <close> = setmetatable({}, { __close = function()
    os.remove(workspace .. "/backup")
    os.remove(workspace)
  end })
  local summary, err = take.draft(link, options, workspace)
  if not summary then return nil, err end
  if options.is_kept and summary.gaps then path = path .. ".incomplete" end
  local is_published, why = core.publish_file(workspace .. "/backup", path)
  if not is_published then return nil, core.error("io", ("%s: %s"):format(path, why)) end
  if options.is_kept and not summary.gaps then take.record(link, summary) end
  summary.file = path
  return summary
end

return take
