-- Everything that can be wrong with a hub on a node, and what an operator does about it. Causes precede their effects.
-- A new entry here appears in `phub status`, in the console and in the alerts, and needs a row in the manual.
-- The application layer inserts its kinds after some of these.
local certificates = require "phub.inspect.certificates"
local core = require "phub.core"
local damaged_keys = require "phub.internal.damaged_keys"
local extension = require "phub.inspect.extension"
local link_problems = require "phub.inspect.link_problems"
local max_memory = require "phub.inspect.max_memory"
local readiness = require "phub.hub.readiness"
local rejections = require "phub.inspect.rejections"
local resources = require "phub.inspect.resources"
local sorted_keys = require "phub.internal.sorted_keys"
local timestamp = require "phub.internal.timestamp"
local transfers = require "phub.inspect.transfers"
local trial = require "phub.inspect.trial"
local troubles = require "phub.inspect.troubles"
local zone_problems = require "phub.inspect.zone_problems"

---@class (partial) phub.problem.facts : phub.hub_stats
---@field is_first_hub boolean  this hub reports the problems of the whole OS process
---@field waiting table<string, integer>  children without an instance, by reason
---@field missed_point? integer  when the next point of an archive was due, in seconds since 1970

---@class phub.problem.finding
---@field text string  follows "hub ID: "
---@field advice? string  instead of that of its kind
---@field count? integer  of nodes, states or children; default 1
---@field child? string  an id in the text
---@field children? string[]  the ids of all that have the problem
---@field cause? phub.cause  of a group of actors
---@field example? string  the id of one of them
---@field waiting? string  what the children wait for

---@class phub.problem.kind
---@field name string
---@field severity "critical"|"warning"
---@field advice? string  nil: each finding has its own
---@field is_shared? true  each node finds it for the whole hub
---@field allows_stop? true  `phub ready` ignores it: stopping a node cannot make it worse, and its fix may need a deploy
---@field only_asked_node? true  `phub ready` ignores it on other nodes than the one that it asks
---@field find fun(facts: phub.problem.facts, report: fun(finding: phub.problem.finding))

local NAMED_CHILDREN = 10
local AWAITED = { backoff = "a restart", labels = "a node with the required labels", node_down = "a node",
  partitioned = "a quorum", state = "a state" }

local FULL_ADVICE = "Enlarge the disk or free some space, because no idempotency key expires meanwhile. " ..
  "`phub ps --stored` shows what fills it. Against stored replies, return less from keyed calls, or shorten the " ..
  "keys' lifetime."
local RESTORE_ALL = "Restore the same file into a new directory on each node, and start all of them."

---@type table<string, phub.problem.finding>  by core.restore_wait
local RESTORE_WAITS = {
  refused = {
    text = "runs no children: its directory was restored from a backup, and other nodes have different data",
    advice = "If those nodes are from the same file and lack their quorum, start their missing members first. " ..
      "To join those nodes, restart this one with an empty directory. To return to the backup, stop all nodes. " ..
      RESTORE_ALL,
  },
  founders = {
    text = "was restored from a backup, and waits for more nodes with that backup",
    advice = "Start the other nodes. Give those that have not been restored yet a new directory from the same file.",
  },
  pairs = { text = "is still distributing the restored states", advice = "Wait before you stop a node." },
  excluded = {
    text = "has an empty directory, and joins when the restored nodes have two copies of each state",
    advice = "Follow what `phub status` at a restored node advises. If that waits for more nodes, restart this one " ..
      "with a new directory from the same file. Otherwise wait.",
  },
  late = { text = "has missed the founding, and joins when the restored nodes have two copies of each state",
    advice = "Wait." },
  loading = { text = "runs no children until all nodes have loaded the backup", advice = "Wait." },
  loaders = { text = "runs no children, because a restore is unfinished, and waits for %s",
    advice = "Start those nodes. If a directory is lost, start its node with an empty one." },
  interrupted = { text = "runs no children, because a restore was interrupted",
    advice = "Stop all nodes, empty their directories, and restore again." },
  uncertain = {
    text = "runs no children, because it has not seen the end of a restore, and other members may have newer data",
    advice = "Stop only the nodes with this problem, and start all others. If those serve your data, restart the " ..
      "stopped nodes with empty directories. Otherwise stop all nodes, move their directories away, and restore again.",
  },
  others = { text = "runs no children, because other members have an unfinished restore",
    advice = "Start all nodes, and follow the advice for those members." },
}

---@param n integer
---@param one string
---@param several string
---@return string
local function counted(n, one, several) return ("%d %s"):format(n, n == 1 and one or several) end

---@param report fun(finding: phub.problem.finding)
---@param format string
---@param names string[]
local function report_nodes(report, format, names)
  table.sort(names)
  if names[1] then report { text = format:format(table.concat(names, ", ")), count = #names } end
end

-- The core has the words, which errors and the log use too.
---@param report fun(finding: phub.problem.finding)
---@param kind string
---@param blockage? phub.blockage
local function report_blockage(report, kind, blockage)
  if not blockage or blockage.kind ~= kind then return end
  report { text = blockage.text, advice = blockage.advice, count = math.max(blockage.nodes, 1) }
end

---@param facts phub.problem.facts
---@return boolean
local function has_lost_database(facts) return select(2, core.hub_database(facts.hub)) == true end

---@type phub.problem.kind[]
local OF_HUBS = {
  {
    name = "restore", severity = "critical",
    advice = RESTORE_ALL,
    find = function(facts, report)
      local wait, absent = core.restore_wait(facts.hub)
      local finding = RESTORE_WAITS[wait]
      if not finding then return end
      table.sort(absent)
      report { text = finding.text:format(table.concat(absent, ", ")), advice = finding.advice }
    end,
  },
  {
    name = "refused", severity = "critical",
    advice = "Correct `join`, or restart this node with an empty storage directory.",
    find = function(facts, report)
      local wait = core.restore_wait(facts.hub)
      if not facts.refused or (wait and wait ~= "refused") then return end
      if facts.awaits_upgrade then
        return report {
          text = "runs no children, because the saved states of its cluster need no majority yet",
          advice = "Stop this node, and finish the upgrade to 0.10.0.",
        }
      end
      if not facts.foreign_nodes[1] then return report { text = "is refused by its cluster, and runs no children" } end
      report_nodes(report, "runs no children, because it does not belong to the cluster of %s", facts.foreign_nodes)
    end,
  },
  {
    name = "other_cluster", severity = "critical",
    advice = "Disconnect the clusters, or restart the nodes that do not belong here with empty storage directories.",
    find = function(facts, report)
      if facts.refused then return end
      report_nodes(report, "refuses the nodes of another cluster: %s", facts.foreign_nodes)
    end,
  },
  {
    name = "strategy_mismatch", severity = "warning",
    advice = "The node's log names the strategy. Restart the node with the strategies of the other nodes.",
    find = function(facts, report)
      if facts.mismatched then report { text = "runs no children, because it lacks a strategy of its cluster" } end
    end,
  },
  {
    name = "no_storage", severity = "critical", only_asked_node = true,
    advice = "Restart the node with the option `storage`. To keep states only in memory, restart it with " ..
      "`storage = false`, or with PHUB_IN_MEMORY=1.",
    find = function(facts, report)
      if core.hub_lacks_storage(facts.hub) then report { text = readiness.NO_STORAGE } end
    end,
  },
  {
    name = "founding", severity = "critical",
    find = function(facts, report) report_blockage(report, "founding", facts.blockage) end,
  },
  {
    name = "isolated", severity = "critical",
    advice = "Start the other nodes, or check `join`, the cookie and the network. Do not replace another node yet.",
    find = function(facts, report)
      if not facts.isolated or facts.refused or facts.founding or facts.partitioned then return end
      report { text = "has met no other member, and the nodes in `join` do not answer" }
    end,
  },
  {
    name = "storage_failing", severity = "critical",
    advice = "Free some space or replace the disk. The node's log has the details.",
    find = function(facts, report)
      report_blockage(report, "storage_failing", facts.blockage)
      local code, cause = core.storage_error(facts.hub)
      if not code and not has_lost_database(facts) then return end
      local text = has_lost_database(facts) and "has lost its database, which other nodes reach" or
        ("its storage cannot be written (%s)"):format(code)
      if cause then text = text .. ": " .. cause end
      if code == "storage_full" then
        local largest = require "phub.inspect.stored".describe(facts.hub)
        return report { text = largest and text .. "; " .. largest or text, advice = FULL_ADVICE }
      end
      report { text = text,
        advice = core.hub_database(facts.hub) and "Check the database, and the node's route and login to it." or nil }
    end,
  },
  {
    name = "storage_damaged", severity = "warning",
    advice = "Do not replace or forget another node yet. If this lasts, start absent nodes. Check the disk.",
    find = function(facts, report)
      local status = core.hub_verification(facts.hub)
      if not status or not status.damaged then return end
      local is_final = status.irreparable_copies > 0 and status.missing_copies == 0 and not status.running
      if not is_final then report { text = "its storage is damaged, and is being repaired" } end
    end,
  },
  {
    name = "damaged_children", severity = "critical", allows_stop = true,
    advice = "The node's log names the children. Give each one up with `phub stop ID`, and then restore it.",
    find = function(facts, report)
      local status = core.hub_verification(facts.hub)
      local n = status and status.irreparable_copies or 0
      if n == 0 then return end
      report { text = counted(n, "child has", "children have") .. " damaged records, and no replica", count = n }
    end,
  },
  {
    name = "lost_states", severity = "critical", allows_stop = true,
    advice = "The nodes' logs have details. Restore a backup, or keep what is left with `phub verify --accept-loss`.",
    find = function(facts, report)
      local losses = core.hub_database_losses(facts.hub) or 0
      if losses > 0 then return report { count = losses, text = "its database has lost acknowledged writes" } end
      local status = core.hub_verification(facts.hub)
      if not status or status.unaccepted_losses == 0 then return end
      table.sort(status.lost_children)
      local ids = table.concat(status.lost_children, ", ", 1, math.min(#status.lost_children, NAMED_CHILDREN))
      report { count = status.unaccepted_losses,
        text = "children may have lost acknowledged writes" .. (ids ~= "" and ", including " .. ids or "") }
    end,
  },
  {
    name = "damaged_keys", severity = "warning", allows_stop = true,
    advice = "Check the database, and who changes phub.record. The states are intact. Until those keys expire, " ..
      "their repetitions fail: keep any incomplete backups.",
    find = function(facts, report)
      local ids = damaged_keys.children(facts.hub.hub_id)
      if not ids[1] then return end
      local named = table.concat(ids, ", ", 1, math.min(#ids, NAMED_CHILDREN))
      report { text = "has found children with damaged idempotency keys, including " .. named, count = #ids }
    end,
  },
  {
    name = "slow_disk", severity = "warning", allows_stop = true,
    advice = "Run `phub drain NODE`, and then check or replace the disk.",
    find = function(facts, report)
      if facts.slow_write_ms == 0 or facts.storage_failing then return end
      report { text = ("its disk is slow: a write has taken %d ms"):format(facts.slow_write_ms) }
    end,
  },
  {
    name = "no_quorum", severity = "critical",
    advice = "Start the missing nodes, or repair the network.",
    find = function(facts, report)
      local has_other_cause = facts.refused or facts.founding or has_lost_database(facts)
      if not facts.partitioned or has_other_cause then return end
      if not facts.quorum_blockage then return report { text = "has no quorum" } end
      report_blockage(report, "no_quorum", facts.quorum_blockage)
    end,
  },
  {
    name = "missing_founders", severity = "warning",
    advice = "Start the other nodes, with restored or empty directories, before you stop a node.",
    find = function(facts, report)
      local n = core.missing_founders(facts.hub)
      if n == 0 then return end
      local founders = counted(n, "founder has", "founders have")
      report { text = ("was restored from a backup, and %s not joined yet"):format(founders), count = n }
    end,
  },
  {
    name = "missing_voters", severity = "warning",
    advice = "Start each absent node, or run `phub forget NODE` if it is gone for good. If a majority is gone " ..
      "for good, run `phub reset-cluster-size SIZE`.",
    find = function(facts, report) report_nodes(report, "misses the vote of %s", facts.missing_voters) end,
  },
  {
    name = "missing_nodes", severity = "critical",
    find = function(facts, report)
      if facts.refused then return end -- forgetting its former peers would not help
      report_blockage(report, "missing_nodes", facts.blockage)
    end,
  },
  {
    name = "not_ready", severity = "warning",
    advice = "Wait before you stop another node.",
    find = function(facts, report)
      local obstacle = not facts.refused and not facts.partitioned and readiness.of_hub(facts.hub)
      if obstacle then report { text = "is not ready: it " .. obstacle } end
    end,
  },
  {
    name = "single_copies", severity = "warning", is_shared = true,
    advice = "Do not replace or forget another node yet. If this lasts, start absent nodes and repair failing disks.",
    find = function(facts, report)
      local n = facts.single_copy_states
      if n > 0 then report { text = counted(n, "state has", "states have") .. " only one copy", count = n } end
    end,
  },
  trial.rejected_children,
  link_problems.unsteady,
  link_problems.broken_link,
  link_problems.relayed_link,
  transfers.no_cache_space,
  transfers.copying,
  zone_problems.zone_repair,
  zone_problems.same_zone,
  zone_problems.zone_majority,
  zone_problems.zone_needed,
  certificates.certificate_expires,
  max_memory.memory_exceeded,
  resources.low_memory,
  resources.offload_full,
  {
    name = "absent_members", severity = "warning", allows_stop = true,
    advice = "Start each lost node, or run `phub forget NODE` if it is gone for good.",
    find = function(facts, report)
      if facts.refused then return end
      local absent = core.hub_absent_members(facts.hub)
      for _, name in ipairs(facts.missing_voters) do absent[name] = nil end
      report_nodes(report, "has lost %s", sorted_keys(absent))
      if not next(absent) then report_blockage(report, "missing_nodes", facts.coming_blockage) end
    end,
  },
  {
    name = "blocking_children", severity = "critical", allows_stop = true,
    advice = "The log of the blocked node has the line. Restart that node with a fix, or stop the child. " ..
      "`phub restart ID` tries it on another node, which it may block too.",
    find = function(facts, report)
      for _, id in ipairs(sorted_keys(core.hub_blockers(facts.hub))) do
        local node = core.child_awaited_node(facts.hub, id)
        if node then report { text = ("does not start %s, which has blocked %s"):format(id, node), child = id } end
      end
    end,
  },
  rejections.failing_children,
  rejections.crash_loop,
  rejections.failing_moves,
  troubles.stuck_callback,
  troubles.growing_mailbox,
  {
    name = "kept_children", severity = "warning", allows_stop = true,
    advice = "Do not switch this node off yet. `phub why ID` shows why the other nodes cannot run a child.",
    find = function(facts, report)
      local kept = facts.kept
      if not kept then return end
      local text = "is drained, but keeps %s that no other node can run, including %s"
      report { text = text:format(counted(kept.count, "child", "children"), kept.example), count = kept.count,
        child = kept.example }
    end,
  },
  {
    name = "waiting_children", severity = "warning", is_shared = true, allows_stop = true,
    advice = "`phub ps` lists the children, and `phub why ID` gives the reason.",
    find = function(facts, report)
      for _, reason in ipairs(sorted_keys(AWAITED)) do
        local n = facts.waiting[reason]
        if n then
          report { text = ("%s for %s"):format(counted(n, "child waits", "children wait"), AWAITED[reason]), count = n,
            waiting = reason }
        end
      end
    end,
  },
  {
    name = "late_archive", severity = "warning", is_shared = true, allows_stop = true,
    advice = "Read the log of `phub backup --archive`. If you have stopped it for good, run `phub archive retire`.",
    find = function(facts, report)
      if not facts.missed_point then return end
      report { text = "its archive is late: a point was due by " .. timestamp.utc(facts.missed_point * 1000) }
    end,
  },
}

---@type phub.problem.kind[]
local kinds = {}
for _, kind in ipairs(OF_HUBS) do
  table.insert(kinds, kind)
  for _, follower in ipairs(extension.problem_kinds[kind.name] or {}) do table.insert(kinds, follower) end
end

return kinds
