-- `phub backup --archive`: takes one point, or one after the other.
local append = require "phub.backup.archive.append"
local backoff = require "phub.internal.backoff"
local backup_session = require "phub.backup.client.session"
local catalog = require "phub.backup.archive.catalog"
local clusters = require "phub.command.base.clusters"
local command = require "phub.command"
local core = require "phub.core"
local folders = require "phub.backup.archive.folder"
local gaps = require "phub.backup.format.gaps"
local links = require "phub.command.base.link"
local node_options = require "phub.internal.node_options"
local notices = require "phub.backup.notices"
local out = require "phub.command.base.print"
local retention = require "phub.backup.archive.retention"
local settings = require "phub.command.base.settings"
local take = require "phub.backup.client.take"
local times = require "phub.backup.archive.times"

local FIRST_RETRY_MS, LAST_RETRY_MS, REMINDER_MS, GRACE_MS = 1000, 30000, 10000, 10000
local SKEW_MS, ROUNDING_MS = 5000, 2
local SLOW_DISK_FACTOR = 4

---@class phub.archive.archiver
---@field given table
---@field link phub.command.link
---@field members string[]  to ask if that node is gone
---@field folder phub.archive.folder
---@field timeout_ms number
---@field keep_ms? integer  nil: nothing expires
---@field starts_timeline? boolean
---@field keeps_expired? boolean  the last point could not delete them all
---@field skew integer  by at least this much, the node's clock is ahead of this host's
---@field skew_margin integer  and by at most this much more
---@field switches integer  to another node, so far
---@field newest? phub.archive.point  that this archiver has added
---@field needs_hub? boolean  several have a storage, and none is chosen
local Archiver = {}
Archiver.__index = Archiver

-- ---- One point

---@return phub.error?
function Archiver:connect()
  local link, problem = links.open(self.given.at, { only_reads = true })
  if not link and self.members[1] then link = links.open(table.concat(self.members, ",")) end
  if not link then return core.error("noconnection", problem) end
  self.link = link
  local asked = core.now()
  local hubs, err = link:ask { "backup", "hubs" }
  if not hubs then return err end
  self.skew_margin = math.ceil(core.now() - asked) + ROUNDING_MS
  self.skew = 0
  local stored = 0
  for _, status in pairs(hubs) do
    if status.has_database or status.has_directory then stored = stored + 1 end
    self.skew = status.time - core.wall() - 1
  end
  self.needs_hub = stored > 1 and not self.given.hub
  return nil
end

--- A node that answers may yet be cut off from the majority, or from its database.
function Archiver:switch_node()
  local wanted = self.given.at or settings.variable "PHUB_NODE"
  local targets = wanted and node_options.split_targets(wanted) or {}
  table.move(self.members, 1, #self.members, #targets + 1, targets)
  if not targets[2] then return end
  clusters.disconnect(self.link.node)
  for _ = 1, #targets do
    self.switches = self.switches + 1
    local link = links.open(targets[self.switches % #targets + 1])
    self.link = link or self.link
    if link then return end
  end
end

function Archiver:check_clocks()
  if math.abs(self.skew) > SKEW_MS then
    out.complain(("the clocks of this host and of %s differ by %d s. Points get the later time, and expire by the " ..
      "earlier one"):format(self.link.node, math.abs(self.skew) // 1000))
  end
end

---@param archive phub.archive
---@param time integer  of a complete point
---@return integer?
function Archiver:first_kept(archive, time)
  if not self.keep_ms then return nil end
  return retention.first_kept(archive, math.min(time, core.wall() + math.min(self.skew, 0)), self.keep_ms)
end

--- Deletes what had expired at the last point, so that a shorter --keep frees a full disk.
---@param archive phub.archive
function Archiver:make_room(archive)
  local newest = archive.points[#archive.points]
  local first_kept = newest and self:first_kept(archive, newest.time)
  local found = first_kept and archive:scan_chain(newest, function() end)
  if first_kept and found and not found.gaps then retention.delete_before(archive, first_kept) end
end

---@param point phub.archive.point
---@param summary phub.backup.summary
function Archiver:show(point, summary)
  for _, warning in ipairs(summary.warnings or {}) do out.complain(warning) end
  if self.given.json then
    out.json { hub = summary.hub, file = summary.file, bytes = summary.bytes, children = summary.children,
      states = summary.states, warnings = summary.warnings, missing = summary.gaps, time = times.utc(point.time),
      timeline = point.timeline, number = point.number, base = point.is_base }
  else
    out.line(out.plain(("hub %s is archived at %s: %d children, %d saved states, %s in %s"):format(summary.hub,
      times.label(point.time), summary.children, summary.states, backup_session.size(summary.bytes), summary.file)))
  end
  out.flush()
  gaps.warn("the point", summary.gaps)
  if not summary.gaps then return end
  local is_known_to_nodes = summary.gaps[1].kind ~= "keys" -- these come last
  out.complain("no point is deleted meanwhile" .. (is_known_to_nodes and ". `phub status` says what to do" or ""))
end

---@param archive phub.archive
---@return phub.backup.summary?, phub.error?
function Archiver:add_to(archive)
  local workspace, problem = self.folder:make_workspace()
  if not workspace then return nil, core.error("io", problem) end
  local objection = folders.check_owner(archive, workspace)
  if objection then return nil, core.error("storage_in_use", objection) end
  local options = { hub = self.given.hub, timeout_ms = self.timeout_ms, pauses_briefly = true }
  local result, err = take.draft(self.link, options, workspace)
  if not result then return nil, err end
  if not self.newest then take.warn_of_other_hubs(result) end
  local summary = result.hubs[1]
  if self.skew > 0 then summary.time = summary.time + self.skew + self.skew_margin end
  self:check_clocks()
  local first_kept = not summary.gaps and self:first_kept(archive, summary.time) or nil
  local point, failure = append { archive = archive, workspace = workspace, summary = summary, keep_ms = self.keep_ms,
    starts_timeline = self.starts_timeline, first_kept = first_kept }
  if not point then return nil, failure end
  self.starts_timeline = false
  self.newest = point
  self.members = summary.plan.listeners
  self.keeps_expired = first_kept and not retention.delete_before(archive, first_kept)
  if not summary.gaps then take.record(self.link, summary) end
  self:show(point, summary)
  return summary
end

---@return phub.backup.summary?, phub.error?
function Archiver:take_point()
  local err = self:connect()
  if err then return nil, err end
  local archive, problem = catalog.read(self.given.archive)
  if not archive then return nil, core.error("io", problem) end
  local last = archive.points[#archive.points]
  local has_lost_newest = self.newest and self.newest.number > (last and last.number or 0)
  if has_lost_newest then table.insert(archive.points, self.newest) end -- so that the next point names it
  local summary, failure = self:add_to(archive)
  self.folder:clear()
  if failure and failure.code == "io" then self:make_room(archive) end
  return summary, failure
end

-- ---- One after the other

--- One point may fail before the next is late.
---@param period number
---@return integer  in seconds since 1970, by the node's clock
function Archiver:deadline_after(period) return math.ceil((core.wall() + self.skew + 2 * period + GRACE_MS) / 1000) end

---@param deadline integer
function Archiver:announce(deadline)
  if self.needs_hub then return end
  self.link:ask { "expect_point", self.given.hub or false, deadline, not self.newest }
end

--- Repeats the deadline for nodes that were down.
---@param due number
---@param deadline integer
function Archiver:wait(due, deadline)
  collectgarbage()
  repeat
    self:announce(deadline)
    core.sleep(math.max(0, math.min(due - core.now(), REMINDER_MS)))
  until core.now() >= due
end

---@param every_ms integer
---@param took_ms number
---@param summary phub.backup.summary
---@return number  from the beginning of this point to that of the next
local function period_after(every_ms, took_ms, summary)
  local period, cause = every_ms, nil ---@type number, string?
  if took_ms > every_ms then
    period = 2 * took_ms
    cause = ("this point took %.1f s, which is longer than the interval"):format(took_ms / 1000)
  end
  if summary.has_slow_disk then
    period = math.max(period, math.min(SLOW_DISK_FACTOR * period, SLOW_DISK_FACTOR * 60000))
    cause = "a slow disk has prolonged the pause"
  end
  if period > every_ms then out.complain(("%s, so points are spaced out to %.1f s"):format(cause, period / 1000)) end
  return period
end

--- Ends only if the archive refuses the first point.
---@param every_ms integer
---@return phub.error
function Archiver:repeat_points(every_ms)
  notices.progress = function() end
  self:connect()
  local retries = backoff(FIRST_RETRY_MS, math.max(every_ms, math.min(8 * every_ms, LAST_RETRY_MS), FIRST_RETRY_MS))
  local deadline, retry_ms = self:deadline_after(every_ms), retries.first
  self:announce(deadline)
  while true do
    local began = core.now()
    local summary, err = self:take_point()
    local took_ms = core.now() - began
    if summary then
      local period = period_after(every_ms, took_ms, summary)
      deadline = self:deadline_after(period)
      retry_ms = retries.first
      self:wait(began + period, deadline)
    else
      assert(err)
      local is_mistake = err.code == "storage_in_use" or err.code == "invalid_argument"
      if is_mistake and not self.newest then return err end
      out.complain(("no point was taken: %s; trying again in %d s"):format(err.message, retry_ms // 1000))
      self:switch_node()
      self:wait(core.now() + retry_ms, deadline)
      retry_ms = retries:after(retry_ms)
    end
  end
end

---@param given table
---@param link phub.command.link
---@param timeout_ms number
---@return integer  the exit code
return function(given, link, timeout_ms)
  local is_new = not core.real_path(given.archive)
  local folder <close>, problem = folders.open(given.archive)
  if not folder then
    out.complain(assert(problem))
    return command.NO
  end
  local self = setmetatable({
    given = given, link = link, members = {}, folder = folder, timeout_ms = given.every and 0 or timeout_ms,
    keep_ms = given.keep and times.duration(given.keep), starts_timeline = given["new-timeline"], skew = 0,
    skew_margin = 0, switches = 0,
  }, Archiver)
  local summary, err
  if given.every then
    err = self:repeat_points(assert(times.duration(given.every)))
  else
    summary, err = self:take_point()
  end
  if summary then return (summary.gaps or self.keeps_expired) and command.NO or command.DONE end
  if is_new then os.remove(folder.path) end -- fails unless it is empty
  local code = command.failed(assert(err))
  out.complain "no point was taken"
  return code
end
