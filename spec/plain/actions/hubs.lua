-- Starts, stops, moves and lookups of the children that anybody may use, and hooks.
local calls = require "spec.plain.node.calls"
local children = require "spec.plain.node.children"
local draw = require "spec.plain.draw"
local phub = require "phub"
local program = require "spec.plain.node.program"
local report = require "spec.plain.report"

local chance, one, pick = draw.chance, draw.one, draw.pick

local GLOBAL_LIST_MS = 5000
local DRAIN_GRACE_MS = 5000
local MEETING_MS = 10000
local QUERY_MS = 3 * MEETING_MS -- also two reads of a database
local WAITS = { process_list = MEETING_MS, registry_dump = MEETING_MS, tag_query = QUERY_MS, metadata_query = QUERY_MS }

-- It matches only children that anybody may use.
local function draw_selector()
  local selector = { prefix = pick("c", program.id()), tag = pick("s", nil) }
  selector.node = chance(0.3) and one(program.plan.names) or nil
  return selector
end

local function list_pages(hub, selector)
  local options, last = { limit = pick(1, 3, nil), timeout = draw.ms() }, ""
  repeat
    local page = calls.make("phub.children", nil, hub.id, selector, options) or {}
    for _, child in ipairs(page) do
      local is_wanted = child.id:find(selector.prefix, 1, true) == 1 and (not selector.tag or child.metadata.tag == "s")
      if not is_wanted or child.id <= last then report.fail("a page has %s after %q", child.id, last) end
      last = child.id
    end
    options.after = page.next
  until not page.next
end

-- A request of a durable child first waits for that child's commit, without a limit.
local function may_await_commit(place)
  return place ~= "borrowed" and phub.process.info(phub.process.self()).child ~= nil
end

return {
  { name = "start", weight = 4, run = function()
    local hub, ids, specs = program.hub(), program.ids(), {}
    for i, id in ipairs(ids) do specs[i] = children.spec(hub, id) end
    local options = { check_existing = chance(0.5), on_failure = pick("continue", "rollback") }
    options.metadata = { tag = "s" }
    calls.request("phub.start_children", children.place(hub, ids, options), hub.id, specs)
  end },
  { name = "stop", run = function() calls.request("phub.stop_children", {}, program.hub().id, program.ids()) end },
  { name = "select", run = function() list_pages(program.hub(), pick(draw_selector(), { prefix = "" })) end },
  { name = "stop_selected", run = function()
    local options = { awaitable = chance(0.5), timeout = draw.ms() }
    calls.make("phub.stop_children", nil, program.hub().id, draw_selector(), options)
  end },
  { name = "restart_selected", run = function()
    local options = { max_down = pick(1, 3), timeout = draw.ms() }
    calls.make("phub.restart_children", nil, program.hub().id, pick(draw_selector(), program.ids()), options)
  end },
  { name = "redistribute", run = function()
    local hub, id = program.hub(), program.id()
    local options, node = children.place(hub, { id }, {}), one(program.plan.names)
    calls.request("distributor.children_redist_init", options, hub.id, node, { { spec = children.spec(hub, id) } })
  end },
  { name = "terminate", run = function()
    calls.make("distributor.children_terminate", nil, program.hub().id, program.ids(), nil, { timeout = draw.ms() })
  end },
  { name = "restart", run = function(place)
    local hub, ms = program.hub(), draw.ms()
    local id = program.any_id(hub)
    local limit = not may_await_commit(place) and ms or nil
    calls.make("phub.restart_child", limit, hub.id, pick(id, children.spec(hub, id)), { timeout = ms })
  end },
  { name = "update", run = function()
    local hub = program.hub()
    local which = pick(program.any_id(hub), program.ids(), { tag = "s" }, { prefix = hub.id .. ":" })
    local shutdown, note = pick(nil, 51, 2001), pick(nil, 1, 2)
    local group = chance(0.5) and one(program.plan.groups) or nil
    local function edit(child)
      if child.spec.start[1] == "spec.plain.node.children" then children.require_group(hub, child.spec, group) end
      child.spec.shutdown = shutdown or child.spec.shutdown
      child.metadata.note = note
    end
    calls.make("phub.update_children", nil, hub.id, which, edit, { timeout = draw.ms(), max_down = pick(1, 3) })
  end },
  { name = "migrate", run = function()
    local hub, ms = program.hub(), draw.ms()
    local node = pick(one(program.plan.names), nil)
    calls.make("phub.migrate_child", ms, hub.id, program.any_id(hub), node, { timeout = ms })
  end },
  { name = "drain", run = function()
    local hub, ms = program.hub(), draw.ms()
    if chance(0.6) then return calls.make("phub.undrain", 0, hub.id) end
    calls.make("phub.drain", ms + DRAIN_GRACE_MS, hub.id, { timeout = ms })
  end },
  { name = "look_up", run = function()
    local name = pick("child_lookup", "get_pid", "get_pids", "tag_query", "metadata_query")
    calls.make("phub." .. name, WAITS[name] or 0, program.hub().id, pick(program.id(), "s", "tag"))
  end },
  { name = "list", run = function()
    local name = pick("process_list", "registry_dump", "which_children", "nodes", "labels", "is_locked", "ask_again")
    calls.make("phub." .. name, WAITS[name] or 0, program.hub().id)
  end },
  { name = "list_all", run = function()
    calls.make("phub.which_children", GLOBAL_LIST_MS, program.hub().id, "global")
  end },
  { name = "metrics", run = function() calls.make("phub.metrics", 0) end },
  { name = "hook", run = function()
    local key = one(program.plan.hooks)
    calls.make("phub.register_hook_handlers", 0, program.hub().id, key, { program.handler(key) })
  end },
  { name = "unhook", run = function()
    calls.make("phub.cancel_hook_handlers", 0, program.hub().id, one(program.plan.hooks), { pick("a", "b", "c") })
  end },
  { name = "dispatch", run = function()
    calls.make("hook_manager.dispatch_hook", nil, program.hub().id, "mine", {})
  end },
}
