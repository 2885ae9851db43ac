-- A node whose threads or memory run out.
local resources = require "phub.inspect.resources"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local uv = require "luv"

local MIB = 1 << 20

local function run(...)
  local process = gateway.phub { ... }
  return process:wait(gateway.MS).code, process.out .. process.errors
end

local function serve(text, ...)
  local file = folders.new() .. "/app.lua"
  folders.write(file, 'local phub = require "phub"\n' .. text)
  return gateway.serve(file, { args = { ... } }):await_ready()
end

local function has_problem(node, kind) return node:metrics():find(kind .. '",severity="warning"} 1') ~= nil end

local function assert_harmless(node, pattern)
  assert.matches(pattern, (select(2, run("status", "--at", node.name))))
  assert.equal(0, (run("ready", "--at", node.name, "--wait", "50")))
  node:await_ready()
end

describe("a full pool of process.offload", function()
  after_each(gateway.finish)

  it("delays no hash, look-up or stop, and is a problem while it lasts", function()
    local node = serve([[
      local uv = require "luv"
      local pipe = uv.pipe()
      phub.gateway.route("POST /fill", function()
        for _ = 1, 7 do phub.process.spawn(phub.process.offload, "luv", "fs_read", pipe.read, 1) end
        return {}
      end)
      phub.gateway.route("POST /release", function() return { json = uv.fs_write(pipe.write, "123") } end)
      phub.gateway.route("POST /login", function()
        assert(phub.socket.dns.toip "127.0.0.1")
        return { json = require "phub.crypto".hash_password "tea" }
      end)
    ]], "--offload-threads", "5")
    node:post "/fill"
    assert.equal(200, (node:post "/login"))
    eventually(function() return has_problem(node, "offload_full") end, gateway.MS)
    assert_harmless(node, "5 in luv.fs_read; 2 queued.*%-%-offload%-threads")
    node:post "/release"
    eventually(function() return not has_problem(node, "offload_full") end, gateway.MS)
    node:post "/fill"
    node.process:signal "int"
    assert.same({ code = 130 }, node.process:wait(gateway.MS))
  end)

  it("has 1 to 1024 threads", function()
    for _, wrong in ipairs { "0", "1.5", "many", "1025" } do
      assert.same({ 2, "phub: --offload-threads: a number from 1 to 1024 expected\n" },
        { run("serve", gateway.APP, "--offload-threads", wrong) })
    end
  end)
end)

describe("the limit on memory", function()
  local root

  -- "5M" stands for that many MiB, in bytes.
  local function write(path, text)
    for at in path:gmatch "()/" do uv.fs_mkdir(root .. path:sub(1, at), 448) end
    folders.write(root .. path, text:gsub("(%d+)M", function(n) return n * MIB end) .. "\n")
  end

  local function write_cgroup(path, files)
    for name, text in pairs(files) do write(("/sys/fs/cgroup%s/memory.%s"):format(path, name), text) end
  end

  local function write_host(available)
    write("/proc/meminfo", ("MemTotal:  1024000 kB\nMemFree:  4 kB\nMemAvailable:  %d kB"):format(available * 1024))
  end

  local function assert_limit(owner, used, bytes)
    assert.same({ owner = owner, used = used * MIB, bytes = bytes * MIB }, resources.memory_limit(root))
  end

  before_each(function()
    root = folders.new()
    write_host(900)
  end)
  after_each(gateway.finish)

  it("is the fullest of the host and the cgroups of version 2, without their caches", function()
    write("/proc/self/cgroup", "0::/pod/node")
    write_cgroup("/pod/node", { max = "max", high = "max", current = "100M",
      stat = "anon 20M\nfile 70M\nshmem 10M\ninactive_file 20M\nactive_file 40M\nslab_reclaimable 10M" })
    assert_limit("host", 100, 1000)
    write_cgroup("/pod/node", { max = "200M" })
    assert_limit("cgroup", 30, 200)
    write_cgroup("/pod/node", { high = "100M" })
    assert_limit("cgroup", 30, 100)
    write_cgroup("/pod", { max = "200M", current = "90M" })
    assert_limit("cgroup", 90, 200)
    write_host(50)
    assert_limit("host", 950, 1000)
  end)

  it("is found in a container with version 1, which sees only its own cgroup", function()
    write("/proc/self/cgroup", "5:cpu:/\n4:memory:/docker/17\n0::/")
    write_cgroup("/memory", { limit_in_bytes = "9223372036854771712", usage_in_bytes = "100M",
      ["kmem.usage_in_bytes"] = "10M", stat = "total_inactive_file 20M\ntotal_active_file 40M" })
    assert_limit("host", 100, 1000)
    write_cgroup("/memory", { limit_in_bytes = "200M" })
    assert_limit("cgroup", 30, 200)
    write_cgroup("/memory", { stat = "hierarchical_memory_limit 100M" })
    assert_limit("cgroup", 90, 100)
  end)

  it("is the smallest one for the default of max_memory, however full the others are", function()
    write_host(50)
    assert.equal(1000 * MIB, resources.memory_size(root))
    write("/proc/self/cgroup", "0::/pod/node")
    write_cgroup("/pod/node", { max = "max", current = "1M" })
    write_cgroup("/pod", { max = "300M", current = "1M" })
    assert.equal(300 * MIB, resources.memory_size(root))
    write("/proc/self/cgroup", "4:memory:/docker/17\n0::/")
    write_cgroup("/memory", { limit_in_bytes = "200M", usage_in_bytes = "1M" })
    assert.equal(200 * MIB, resources.memory_size(root))
  end)

  it("is read from the kernel", function()
    local limit = resources.memory_limit()
    assert.is_true(limit.used > 0 and limit.bytes > 0)
  end)

  it("is a problem while it is near", function()
    local node = serve(([[
      local resources = require "phub.inspect.resources"
      local read = resources.memory_limit
      function resources.memory_limit() return read %q end
      phub.gateway.route("GET /", function() return {} end)
    ]]):format(root))
    write_host(140)
    assert.is_true(has_problem(node, "low_memory"))
    assert.matches("\nphub_memory_limit_used_bytes " .. 860 * MIB, node:metrics())
    assert_harmless(node, "its host uses 860 of 1000 MiB.*phub ps %-%-large")
    write_host(160)
    assert.is_false(has_problem(node, "low_memory"))
  end)
end)

describe("--max-memory", function()
  after_each(gateway.finish)

  local function limit_of(...)
    local file = folders.new() .. "/main.lua"
    folders.write(file, 'io.stdout:write(require "phub".metrics().max_memory_bytes, "\\n"):flush()')
    local process = gateway.phub { "run", file, "--name", gateway.name(), ... }
    local bytes = tonumber(process:expect("^%d+$", gateway.MS))
    process:signal "term"
    process:wait(gateway.MS)
    return bytes
  end

  it("is a size for each node, and by default the nodes of -n share the memory", function()
    assert.equal(3 << 30, limit_of("--max-memory", "3G"))
    assert.equal(900 * MIB, limit_of("--max-memory", "900M", "-n", "2"))
    assert.near(limit_of() / 2, limit_of("-n", "2"), 1)
  end)

  it("is no bare number of MiB", function()
    for _, wrong in ipairs { "512", "1.5G", "2T", "99999999999G" } do
      local code, output = run("serve", gateway.APP, "--max-memory", wrong)
      assert.equal(2, code)
      assert.matches("--max-memory: a size such as 512M", output, 1, true)
    end
  end)

  it("is a critical problem that allows a stop, if no child is to blame", function()
    local node = serve([[
      ballast = {}
      for i = 1, 336 do ballast[i] = ("x"):rep(64 << 10) end -- one large block would be refused
      phub.gateway.route("GET /", function() return {} end)
    ]], "--max-memory", "16M")
    eventually(function() return node:metrics():find 'memory_exceeded",severity="critical"} 1' end, gateway.MS)
    assert_harmless(node, "exceeds its max_memory of 16 MiB.*%-%-max%-memory")
  end)
end)
