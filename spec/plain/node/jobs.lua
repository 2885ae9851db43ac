-- Children whose fate the ledger can judge: each id is used once, and a job ends only on an order, which it notes.
local children = require "spec.plain.node.children"
local draw = require "spec.plain.draw"
local marks = require "spec.plain.node.marks"
local phub = require "phub"
local program = require "spec.plain.node.program"
local report = require "spec.plain.report"

local gen_server, process = phub.gen_server, phub.process
local pick = draw.pick

local jobs = {}

---@param order { busy?: number, reason?: string, greets?: true }  it counts, or ends with the reason after being busy
---@return string? reason
local function obey(job, order)
  if order.greets then return report.note(job.is_successor and "greeted" or "misread", job.id) end
  if not order.reason then
    job.count = job.count + 1
    return report.note("counts", job.id, job.count)
  end
  process.sleep(order.busy)
  if program.is_calm then return end
  local is_final = job.restart == "temporary" or (job.restart == "transient" and order.reason ~= "odd")
  report.note(is_final and "finished" or "restarting", job.id)
  return order.reason
end

local server = {}

function server.init(job)
  process.trap_exit(job.traps)
  return job
end

function server.handle_info(job, order)
  if order[1] then return end -- a signal about its role
  local reason = obey(job, order)
  return reason and gen_server.stopping(reason)
end

function server.terminate(job) process.sleep(job.closing) end

local function run_plain(job)
  process.trap_exit(job.traps)
  while true do
    local message = process.receive()
    if message[1] == "EXIT" then return process.sleep(job.closing) end -- it only obeys, although its reason is `normal`
    job = children.follow_handover(message, job)
    local reason = not message[1] and obey(job, message)
    if reason then process.exit(reason) end
  end
end

local function trace_end(id, pid)
  process.monitor(pid)
  local reason = process.receive()[4]
  report.trace("%s of %s exits: %s", pid, id, report.show(reason))
end

function jobs.start(job, ...)
  marks.check(...)
  if job.group and phub.node.labels().group ~= job.group then report.fail("%s lacks its labels", job.id) end
  local pid = job.is_server and assert(gen_server.start_link(server, job)) or process.spawn_link(run_plain, job)
  children.instances[pid] = true
  process.spawn(trace_end, job.id, pid)
  return pid
end

---@param kind? string  a child of another kind than "job" is left alone by the other actions
function jobs.new_spec(hub, kind)
  local job = {
    id = ("%s:%s%d.%d"):format(hub.id, kind or "job", program.number, math.floor(process.now() * 1e6)),
    restart = pick("permanent", "transient", "temporary"),
    is_server = draw.chance(0.6), traps = draw.chance(0.5), closing = pick(0, 20, 300), count = 0,
  }
  return { id = job.id, restart = job.restart, start = { "spec.plain.node.jobs", "start", { job } } }
end

--- The sorted ids of the hub's jobs and kept children.
---@param where? "local"
function jobs.judged_ids(hub, where)
  local ids = {}
  for id in pairs(phub.process_list(hub.id, where) or {}) do
    if id:find ":" then table.insert(ids, id) end
  end
  table.sort(ids)
  return ids
end

---@param where? "local"
function jobs.ids(hub, where)
  local ids = {}
  for _, id in ipairs(jobs.judged_ids(hub, where)) do
    if id:find ":job" then table.insert(ids, id) end
  end
  return ids
end

--- Orders a job to end, now or after some work.
function jobs.order_end(hub, id)
  phub.send(hub.id, id, { busy = pick(0, 0, 5, 50, 300), reason = pick("normal", "normal", "shutdown", "odd") })
end

return jobs
