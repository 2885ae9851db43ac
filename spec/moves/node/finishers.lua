-- Transient jobs that finish at random moments around their moves and restarts.
local here = require "spec.moves.node.here"
local phub = require "phub"

local process = phub.process

local finishers = {}

local function finish(job) here.note { kind = "finished", job = job.id } end

local server = {}

function server.init(job)
  process.trap_exit(true)
  process.sleep(job.opening_ms)
  return job
end

function server.handle_call(job) return job.kind ~= "saves" or assert(process.save(1)) end

function server.handle_info(job)
  finish(job)
  return phub.gen_server.stopping "normal"
end

function server.terminate(job) process.sleep(job.closing_ms) end

--- A plain process finishes soon after it has taken over a state, or when it is told to.
local function run_process(job)
  local message = process.receive()
  while message[2] == "send_handover_state" do
    process.send(message[3], { "process_hub", "handover", message[4], { state = "last step", opts = message[5] } })
    message = process.receive()
  end
  if message[2] == "handover" then
    process.send(message[4].opts.confirmation_receiver, { "process_hub", "handover_confirmed", message[3] })
    process.sleep(job.opening_ms)
  end
  finish(job)
end

function finishers.start_job(job)
  if job.kind == "process" then return process.spawn_link(run_process, job) end
  return phub.gen_server.start_link(server, job)
end

function finishers.start(jobs)
  for _, job in ipairs(jobs) do
    local start = { "spec.moves.node.finishers", "start_job", { job } }
    local spec = { id = job.id, restart = "transient", start = start, durable = job.kind == "durable" }
    if job.kind == "process" then
      assert(phub.start_child("main", spec, { awaitable = true, timeout = 30000 }):await().status == "ok")
    else
      assert(phub.call("main", spec, "work", { timeout = 30000 }))
    end
  end
end

local function after(ms, fn, ...)
  process.spawn(function(...)
    process.sleep(ms)
    fn(...)
  end, ...)
end

---@param names string[]  of the members
function finishers.move_and_finish(jobs, names)
  for _, job in ipairs(jobs) do
    for _, move in ipairs(job.moves) do
      if move.target then
        after(move.at, phub.migrate_child, "main", job.id, names[move.target % #names + 1])
      else
        after(move.at, phub.restart_child, "main", job.id)
      end
    end
    after(job.ends_at, phub.send, "main", job.id, "finish")
  end
end

function finishers.inspect(jobs)
  for _, job in ipairs(jobs) do
    here.note { kind = "final_job", job = job.id, is_listed = phub.child_lookup("main", job.id) ~= nil }
  end
end

return finishers
