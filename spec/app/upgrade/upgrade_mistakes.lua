-- A method with mistakes that 0.9.0 lets pass completes after a failover in either direction, and also after the
-- upgrade. Only a method that begins after the upgrade gets an error. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_mistakes.lua OTHER_TREE
local assert = require "luassert"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local other = arg[1] or error "which other tree?"
local folder = folders.new()
local app, gate = folder .. "/app.lua", folder .. "/gate"
folders.write(app, ([[
  local phub = require "phub"
  local actor = phub.actor
  local Job = actor("job", { state = { ticks = 0 }, rows = { plain = {}, chat = { keep = 10 } }, reads = { "get" },
    public = { begin = "", get = "", try = "", plan = "" } })
  local format = require "spec.app.support.app_module" "rows.format"
  format.MAX_ROWS = 10

  local MISTAKES = {
    function() phub.gen_server.get_state "nobody" end,
    function() phub.topic.subscribe "news" end,
    function() for _ in pairs { [{ {} }] = 1, [{ {} }] = 2 } do actor.step("pay", function() end) end end,
  }
  local function count_errors()
    local count = 0
    for _, mistake in ipairs(MISTAKES) do count = count + (pcall(mistake) and 0 or 1) end
    return count
  end

  function Job:begin() Job(actor.name(), { cast = true }):work() end
  function Job:work()
    for _ = 1, 9 do actor.rows "plain":append(0) end
    for _ = 1, 2 do actor.rows "chat":append(0) end
    local errors = count_errors()
    actor.step("wait", function()
      assert(io.open(%q .. actor.name(), "w")):close()
      while not io.open(%q) do phub.process.sleep(50) end
    end)
    self.errors = errors + count_errors()
  end
  function Job:try() return count_errors() end
  function Job:plan()
    actor.every(200, "tick")
    actor.after(0, "tick")
  end
  function Job:tick() self.ticks = self.ticks + 1 end
  function Job:get() return self end ]]):format(gate, gate))

local ACTORS = 6

local _ <close> = setmetatable({}, { __close = gateway.finish })
local nodes = gateway.cluster(app, nil, nil, nil, other)

local function call(name, method)
  return eventually(function()
    local status, result = nodes[3]:post(("/job/%s/%s"):format(name, method), {}, { ["idempotency-key"] = method })
    return status == 200 and { result }
  end, gateway.MS)[1]
end

local function fail_over(node, tree)
  node.process:kill()
  eventually(function() return node.process.result end, gateway.MS)
  node.tree = tree
  node:start()
  node:await_ready()
end

local names = {}
local function begin_jobs(prefix)
  for number = 1, ACTORS do
    local name = prefix .. number
    table.insert(names, name)
    call(name, "begin")
    eventually(function() return io.open(gate .. name) end, gateway.MS):close()
  end
end

begin_jobs "old"
fail_over(nodes[1], nil)
fail_over(nodes[2], nil)
begin_jobs "mixed"
fail_over(nodes[1], other)
fail_over(nodes[2], other)
for _, node in ipairs(nodes) do fail_over(node, nil) end
folders.write(gate, "")
for _, name in ipairs(names) do
  assert.equal(0, eventually(function() return call(name, "get").errors end, gateway.MS))
end
assert.equal(3, call("new", "try"))
call("new", "plan")
eventually(function() return call("new", "get").ticks >= 3 end, gateway.MS)
print("ok", "methods that began beside the previous release keep its rules, and later ones get errors")
