-- extra: needs systemd
-- The deployment files in examples/ are valid, and their commands start a working cluster on loopback addresses.
local http = require "socket.http"
local yaml = require "lyaml"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local MS = 60000
local SHUTDOWN_SECONDS = 11 + 5 + 60 + 5 -- the gateway, before_stop, the hubs and the function of phub.run, by default

local nodes = {}

-- Runs the tree's command in place of the installed one. `words` is the command line of a deployment file.
local function start(words, env)
  local program = words[1]:gsub("^/usr/local/bin/", "")
  assert.same({ "phub", "serve", "/srv/house/house.lua" }, { program, words[2], words[3] })
  local args = { "serve", "examples/deploy/house.lua", table.unpack(words, 4) }
  nodes[#nodes + 1] = os_process.script("lua/bin/phub", { args = args, env = env })
end

local function responds(code, address, path, text)
  eventually(function()
    local body, got = http.request("http://" .. address .. path)
    local seen = { ("%s %s"):format(got, body) }
    for i, node in ipairs(nodes) do seen[i + 1] = node.errors end
    return got == code and body:find(text or ""), table.concat(seen, "\n")
  end, MS)
end

after_each(function()
  for _, node in ipairs(nodes) do
    node:signal "kill"
    node:wait()
  end
  nodes = {}
  os_process.finish()
  folders.remove()
end)

describe("a deployment file", function()
  it("has no --storage, which would override PHUB_STORAGE", function()
    for _, path in ipairs { "rockspec/debian/phub@.service", "examples/deploy/house.service",
      "examples/deploy/kubernetes.yaml" } do
      assert.not_matches("--storage", folders.read(path), 1, true)
    end
  end)

  it("of the package keeps the storage in the unit's state directory by default", function()
    local unit = folders.read "rockspec/debian/phub@.service"
    assert.equal("/var/lib/" .. unit:match "\nStateDirectory=(%S+)", unit:match "\nEnvironment=PHUB_STORAGE=(%S+)")
  end)
end)

describe("examples/deploy/house.service", function()
  local text = folders.read "examples/deploy/house.service"
  local unit = {}
  for key, value in text:gsub("\\\n", " "):gmatch "\n(%w+)=([^\n]*)" do unit[key] = value end

  it("passes systemd-analyze verify", function()
    local path = folders.new() .. "/house.service"
    local file <close> = assert(io.open(path, "w"))
    assert(file:write((text:gsub("/usr/local/bin/phub", "/bin/sh")))):flush() -- the executable has to exist
    local result, out, errors = os_process.sh("systemd-analyze verify " .. path, MS, { env = { LD_PRELOAD = false } })
    assert.same({ code = 0 }, result, errors)
    assert.is_nil((out .. errors):find("house.service", 1, true), errors) -- a misspelt setting is only a warning
  end)

  it("has the settings that the manual recommends", function()
    local n = 0
    for key, value in folders.read "doc/operations/deploys.md":gmatch "\n| `(%u%w+)=?(%w*)" do
      n = n + 1
      assert.equal(value ~= "" and value or assert(unit[key], key), unit[key])
    end
    assert.is_true(n > 0)
    assert.is_true(tonumber(unit.TimeoutStopSec) > SHUTDOWN_SECONDS)
  end)

  it("starts three nodes that become ready, and exit with its SuccessExitStatus", function()
    local ports = free_ports(5)
    local cookie = folders.new() .. "/cookie"
    local file <close> = assert(io.open(cookie, "w"))
    assert(file:write "a secret of this spec\n"):flush()
    for i = 1, 3 do
      local words = {}
      for word in unit.ExecStart:gsub("(%-%-[nlhz]%l+ %S-10%.0%.0%.)1", "%1" .. i):gmatch "%S+" do
        words[#words + 1] = word:gsub("127%.0%.0%.1:7070", "127.0.0.1:" .. ports[i + 1])
          :gsub("10%.0%.0%.", "127.0.0."):gsub(":7000$", ":" .. ports[1]):gsub(":8080$", ":" .. ports[5])
      end
      local env = { PHUB_GATEWAY_SECRET = gateway.SECRET }
      for name, value in text:gmatch "\nEnvironment=([%u_]+)=([^\n]*)" do
        env[name] = value:gsub("^/etc/house/cookie$", cookie):gsub("^/var/lib/" .. unit.StateDirectory, folders.new)
      end
      start(words, env)
    end
    for i = 1, 3 do responds(200, "127.0.0.1:" .. ports[i + 1], "/ready") end
    assert.equal(1, (select(2, gateway.at(ports[5], gateway.SECRET):post "/counter/visits/next")))
    local last = table.remove(nodes)
    last:signal "term"
    assert.same({ code = tonumber(unit.SuccessExitStatus) }, last:wait(MS))
  end)
end)

describe("examples/deploy/kubernetes.yaml", function()
  local objects = {}
  for _, object in ipairs(yaml.load(folders.read "examples/deploy/kubernetes.yaml", { all = true })) do
    objects[object.metadata.name == "house" and object.kind or object.metadata.name] = object
  end
  local service, set = objects.Service, objects.StatefulSet.spec
  local pod = set.template.spec
  local container = pod.containers[1]

  it("has a headless Service that finds the pods before they are ready", function()
    assert.same({ "None", true }, { service.spec.clusterIP, service.spec.publishNotReadyAddresses })
    assert.equal(service.metadata.name, set.serviceName)
    assert.same(set.template.metadata.labels, service.spec.selector)
    assert.same(set.template.metadata.labels, set.selector.matchLabels)
    assert.same(set.template.metadata.labels, objects.PodDisruptionBudget.spec.selector.matchLabels)
  end)

  it("allows a graceful shutdown, and keeps the storage on a volume", function()
    assert.same({ "sleep", "5" }, container.lifecycle.preStop.exec.command)
    assert.is_true(pod.terminationGracePeriodSeconds > 5 + SHUTDOWN_SECONDS)
    assert.equal(set.volumeClaimTemplates[1].metadata.name, container.volumeMounts[1].name)
    local values = {}
    for _, variable in ipairs(container.env) do values[variable.name] = variable.value end
    assert.equal(container.volumeMounts[1].mountPath .. "/actors", values.PHUB_STORAGE)
  end)

  it("serves HTTP and the status on the loopback address too, which `kubectl port-forward` dials", function()
    local command = table.concat(container.command, " ")
    for _, option in ipairs { "--http", "--status" } do assert.matches(option .. " 0.0.0.0:", command, 1, true) end
  end)

  it("starts pods that are ready only together, and serve the counter", function()
    local free, ports = free_ports(#container.ports), {} -- a free port for the name and number of each port
    for i, port in ipairs(container.ports) do
      ports[port.name], ports[tostring(port.containerPort)] = free[i], free[i]
    end

    -- Does the work of the kubelet and of the Service's DNS name. Returns the pod's environment.
    local function start_pod(i)
      local env, words = {}, {}
      local fields = { ["metadata.name"] = "house-" .. i - 1, ["status.podIP"] = "127.0.0." .. i }
      fields["spec.nodeName"] = "machine-" .. i
      local function expand(text)
        return (text:gsub("%$%(([%u_]+)%)", function(name) return (assert(env[name], name)) end):gsub("%d+$", ports))
      end
      for _, variable in ipairs(container.env) do
        local from = variable.valueFrom
        env[variable.name] = not from and expand(variable.value)
          or from.fieldRef and assert(fields[from.fieldRef.fieldPath]) or gateway.SECRET .. from.secretKeyRef.key
      end
      env.PHUB_STORAGE = folders.new() .. "/actors"
      for _, word in ipairs(container.command) do
        local port = expand(word):match("^" .. service.metadata.name .. ":(%d+)$")
        if port then
          for peer = 1, set.replicas do
            if peer > 1 then words[#words + 1] = "--join" end
            words[#words + 1] = ("127.0.0.%d:%s"):format(peer, port)
          end
        else
          words[#words + 1] = expand(word):gsub("^0%.0%.0%.0", env.POD_IP) -- these pods share one network
        end
      end
      start(words, env)
      return env
    end

    local function probe(code, i, kind, text)
      local get = container[kind].httpGet
      responds(code, ("127.0.0.%d:%d"):format(i, ports[get.port]), get.path, text)
    end

    local env = start_pod(1)
    probe(200, 1, "livenessProbe")
    probe(503, 1, "readinessProbe", "partitioned")
    assert.equal("Parallel", set.podManagementPolicy) -- otherwise Kubernetes would never start the second pod
    for i = 2, set.replicas do start_pod(i) end
    for i = 1, set.replicas do probe(200, i, "readinessProbe") end

    local args = { "call", "counter:visits", "next", "--timeout", "60" }
    local call = os_process.script("lua/bin/phub", { args = args, env = env })
    assert.same({ code = 0 }, call:wait(2 * MS), call.errors)
    assert.equal("1\n", call.out)
    local clients = objects["house-http"].spec
    assert.same(set.template.metadata.labels, clients.selector)
    local first = gateway.at(ports[clients.ports[1].targetPort], env.PHUB_GATEWAY_SECRET)
    assert.equal(2, (select(2, first:post "/counter/visits/next")))
  end)
end)
