-- Requests about jobs. Whatever may end or restart a job is noted before it is requested.
local calls = require "spec.plain.node.calls"
local children = require "spec.plain.node.children"
local draw = require "spec.plain.draw"
local jobs = require "spec.plain.node.jobs"
local phub = require "phub"
local program = require "spec.plain.node.program"
local report = require "spec.plain.report"

local MOST_JOBS = 16
local replacements_left = 6 -- on this node, since each leaves a child behind

local function with_job(run)
  return function()
    local hub = program.hub()
    local id = draw.one(jobs.ids(hub))
    if id then run(hub, id) end
  end
end

local function note_success(fact, id, future)
  if not future then return end
  future:on_done(function(result)
    if result and result.status == "ok" then report.note(fact, id) end
  end)
end

local function migrate(hub, id)
  local ms = draw.ms()
  calls.make("phub.migrate_child", ms, hub.id, id, draw.pick(draw.one(program.plan.names), nil), { timeout = ms })
end

-- Stops a child, and at once sends a message with the spec of its successor.
local function replace(hub)
  if replacements_left == 0 then return end
  replacements_left = replacements_left - 1
  local spec = jobs.new_spec(hub, "replaced")
  local options = children.place(hub, { spec.id }, { awaitable = true })
  local start = calls.make("phub.start_children", nil, hub.id, { spec }, options)
  if not start then return end
  if draw.chance(0.7) then start:await() end
  local stop = calls.make("phub.stop_children", nil, hub.id, { spec.id }, { awaitable = true })
  note_success("replaced", spec.id, stop)
  spec.start[3][1].is_successor = true
  if calls.make("phub.send", nil, hub.id, spec, { greets = true }) then report.note("greeting", spec.id) end
end

return {
  { name = "replace_child", run = function() phub.process.spawn(replace, program.hub()) end },
  { name = "start_job", weight = 4, run = function()
    local hub = program.hub()
    if #jobs.ids(hub) >= MOST_JOBS then return end
    local spec = jobs.new_spec(hub)
    local options = children.place(hub, { spec.id }, { awaitable = true })
    note_success("started", spec.id, calls.make("phub.start_children", nil, hub.id, { spec }, options))
  end },
  { name = "count", weight = 4, run = with_job(function(hub, id) calls.make("phub.send", nil, hub.id, id, {}) end) },
  { name = "finish_job", run = with_job(jobs.order_end) },
  { name = "stop_job", run = with_job(function(hub, id)
    report.note("stopping", id)
    note_success("stopped", id, calls.make("phub.stop_children", nil, hub.id, { id }, { awaitable = true }))
  end) },
  { name = "restart_job", run = with_job(function(hub, id)
    report.note("restarting", id)
    calls.make("phub.restart_child", nil, hub.id, id, { timeout = draw.ms() })
  end) },
  { name = "update_job", weight = 2, run = with_job(function(hub, id) -- which must keep its state
    local closing = draw.pick(1, 21, 301)
    local group = not hub.is_guided and draw.pick(program.plan.groups[1], nil) or nil -- that of the first node
    local function edit(child)
      child.spec.requires = group and { group = group }
      child.spec.start[3][1].group = group
      child.spec.start[3][1].closing = closing
    end
    calls.make("phub.update_children", nil, hub.id, id, edit, { timeout = draw.ms() })
  end) },
  { name = "migrate_job", run = with_job(migrate) },
  { name = "finish_moving_job", run = with_job(function(hub, id)
    phub.process.spawn(function()
      phub.process.sleep(draw.pick(0, 0, 1, 20, 60))
      migrate(hub, id)
    end)
    jobs.order_end(hub, id)
  end) },
}
