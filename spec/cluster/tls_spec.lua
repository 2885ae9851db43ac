-- Links with TLS between real nodes: who is refused, what a thief on the way sees, and how a cluster begins to use it.
-- (The rest of spec/cluster/ with TLS: SPEC_TLS=1.)
local cluster = require "spec.support.cluster"
local certificates = require "spec.support.certificates"
local eventually = require "spec.support.eventually"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local REDIALS_MS = 3000 -- a joiner has tried more than once by then

describe("a node with TLS", function()
  local c, relay

  after_each(function()
    if c then c:leave() end
    if relay then relay:close_stdin() end
    if relay then relay:wait() end
    c, relay = nil, nil
    os_process.finish()
  end)

  local function connect(from, to)
    return from:eval([[
      local ok, err = phub.node.connect(..., 5000)
      return ok or false, err and err.code
    ]], to.address)
  end

  -- what the other node has for `tls`; what the two logs say
  local refused = {
    { "with an expired certificate", certificates.node "expired", "certificate has expired", "certificate expired" },
    { "of another CA", certificates.node("stranger", nil, "other-ca"), "unable to get local issuer", "unknown CA" },
    { "whose certificate names another host", certificates.node "elsewhere", "names neither the node nor its host",
      "does not accept this node's certificate" },
    { "without TLS", "{ tls = false }", "does not speak TLS", "this node does not", "no connection in clear" },
    { "without a certificate", "{}", "it has no certificate", "it requires a certificate, and this node has none" },
  }

  for _, case in ipairs(refused) do
    it("refuses one " .. case[1] .. ", and both say so once", function()
      c = cluster.start(2, { node = certificates.node(), join = false })
      local good, friend = c[1], c[2]
      assert.is_true((connect(friend, good)))
      local bad = c:add { node = case[2] }
      for _ = 1, 2 do
        for _, pair in ipairs { { bad, good }, { good, bad } } do
          local ok, code = connect(pair[1], pair[2])
          assert.same({ false, "tls" }, { ok, code })
        end
      end
      bad:eval("phub.process.sleep(...)", REDIALS_MS)
      assert.same({ friend.name }, good:sees())
      assert.same({}, bad:sees())
      for _, node in ipairs { good, bad } do
        assert.equal(1, node:logged("no encrypted connection"), node.process.errors)
      end
      local said = good.process.errors .. bad.process.errors
      for i = 3, 4 do
        assert.is_truthy(said:find(case[i], 1, true) or said:find(case[5] or case[i], 1, true), said)
      end
    end)
  end

  it("uses new files for new connections, and the old ones until a key and its certificate are both there", function()
    c = cluster.start(2, { node = certificates.node() })
    c:settle()
    local dir = certificates.dir() .. "/"
    local function use(cert, key)
      certificates.run(("cp %s%s.pem %snow.pem && cp %s%s.key %snow.key"):format(dir, cert, dir, dir, key, dir))
    end
    use("127.0.0.1", "127.0.0.1")
    local third = c:add { node = certificates.node "now" }
    c:settle()
    local function connects()
      third:eval("return phub.node.disconnect(...)", c[1].name)
      return (connect(third, c[1]))
    end
    use("127.0.0.1", "stranger")
    assert.is_true(connects())
    third.process:expect_error "the previous ones still are: key: %S+now.key: key values mismatch"
    use("stranger", "stranger")
    assert.is_false(connects())
  end)

  -- Both nodes tell the relay's addresses as their own.
  local function behind_relay(node)
    local ports = free_ports(4)
    relay = os_process.script("spec/support/relay_main.lua", { args = { "0",
      ("127.0.0.1:%d=127.0.0.1:%d"):format(ports[1], ports[3]),
      ("127.0.0.1:%d=127.0.0.1:%d"):format(ports[2], ports[4]) } })
    relay:expect "^ready$"
    relay:write "record\n"
    c = cluster.start(0)
    for i = 1, 2 do
      c:add { node = ("{ listen = '127.0.0.1:%d', advertise = '127.0.0.1:%d', join = { '127.0.0.1:%d' }, tls = %s }")
        :format(ports[2 + i], ports[i], ports[3 - i], node) }
    end
    c:settle()
  end

  -- A message from the first node to a process of the second; again if it was lost with a link.
  local function tell(text)
    c[2]:eval [[
      local process = phub.process
      process.register("listener", process.spawn(function()
        while true do _G.heard = process.receive() end
      end)) ]]
    eventually(function()
      c[1]:eval([[ local name, text = ... return phub.process.send({ "listener", name }, text) ]], c[2].name, text)
      return c[2]:eval "return heard" == text
    end)
  end

  local function talk()
    assert.equal("ok", c[1]:eval [[
      local specs = require "spec.support.census".specs("visible-child-", 8)
      return phub.start_children("h", specs, { awaitable = true }):await().status ]])
    tell "visible message"
  end

  local function passed(text)
    relay:write("seen " .. text .. "\n")
    return relay:line() == "true"
  end

  local function connections()
    relay:write "count\n"
    return tonumber(relay:line())
  end

  it("lets nobody on the way read, change or repeat what it says", function()
    behind_relay(certificates.tls())
    talk()
    for _, text in ipairs { "visible", cluster.cookie, c[1].name, c[2].name } do assert.is_false(passed(text)) end
    for _, order in ipairs { "change", "repeat" } do
      local before = connections()
      relay:write(order .. "\n")
      relay:expect "^done$"
      eventually(function() return connections() > before end)
      c:settle()
      tell("after a " .. order)
    end
    assert.is_true(c[1]:logged("the link is broken") + c[2]:logged("the link is broken") > 0)
  end)

  it("is what hides them", function() -- so that the spec above means something
    behind_relay "nil"
    talk()
    assert.is_true(passed "visible-child-1")
    assert.is_true(passed "visible message")
  end)

  it("gets into a running cluster node by node, and out again", function()
    c = cluster.start(2, { hub = '{ hub_id = "h" }' })
    local lax, strict = certificates.node(nil, "required = false"), certificates.node()
    local first = 1
    for _, options in ipairs { lax, strict, lax, "{}", "{ tls = false }" } do
      for _ = 1, 2 do
        c:add { node = options }
        c:settle()
        c[first]:stop()
        first = first + 1
        c:settle()
      end
    end
    for _, node in ipairs(c) do
      assert.equal(0, node:logged("encrypted connection"), node.process.errors)
    end
  end)
end)

describe("the manual's certificates", function()
  local c, dir

  after_each(function()
    c:leave()
    certificates.remove(dir)
    os_process.finish()
  end)

  local function read(path)
    local page <close> = assert(io.open(path))
    return page:read "a"
  end

  -- Runs the commands of doc/api/node.md; two nodes that use the certificate must connect.
  local function expect_link(alternative_names, one, other)
    local commands = assert(read "doc/api/node.md":match "```sh\n(.-)```"):gsub("10%.0%.0%.1", "127.0.0.1")
      :gsub("IP:%$host", alternative_names)
    dir = os.tmpname()
    os.remove(dir)
    certificates.run("mkdir " .. dir)
    local result, _, errors = os_process.sh("set -e\n" .. commands, nil, { cwd = dir, env = { LD_PRELOAD = false } })
    assert.same({ code = 0 }, result, errors)
    local options = ("{ name = %%q, tls = { cert = %q, key = %q, ca = %q } }"):format(dir .. "/127.0.0.1.pem",
      dir .. "/127.0.0.1.key", dir .. "/ca.pem")
    c = cluster.start(0)
    for _, name in ipairs { one, other } do c:add { node = options:format(name) } end
    c:settle()
    assert.same({ other }, c[1]:sees())
  end

  it("connect two nodes", function() expect_link("IP:$host", "one@127.0.0.1", "two@127.0.0.1") end)

  it("may have a wildcard", function()
    local page = read "doc/operations/deploys.md"
    local name = assert(page:match "`(jobs@a7[^`]*)`")
    expect_link(assert(page:match "`(DNS:%*[^`]*)`"), name, (name:gsub("a7", "b3")))
  end)
end)
