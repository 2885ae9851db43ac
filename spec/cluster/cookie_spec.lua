-- A wrong cookie: refused on both sides at once, logged once a peer, never shown.
local uv = require "luv"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"

local SECRETS = { "first-secret-cookie", "other-secret-cookie" }
local REDIALS_MS = 3000 -- a joiner has tried more than once by then

local function cookie(i) return ("{ cookie = %q }"):format(SECRETS[i]) end

describe("a node with another cookie", function()
  local c, one, two

  before_each(function()
    c = cluster.start(1, { node = cookie(1), join = false })
    one = c[1]
  end)

  after_each(function()
    if c then c:stop() end
    os_process.finish()
  end)

  -- Neither has let the other in, each has said so once, and no output holds a cookie.
  local function refused()
    for _, node in ipairs { one, two } do
      assert.same({}, node:sees())
      assert.same({}, node:eval [[ return phub.nodes "h" ]])
      local reminders = node:logged "no child starts until it accepts" -- of a node that joins, with the reason
      assert.equal(1, node:logged "cookie" - reminders, node.process.errors)
      for _, secret in ipairs(SECRETS) do
        assert.is_nil(node.process.out:find(secret, 1, true))
        assert.is_nil(node.process.errors:find(secret, 1, true))
      end
    end
  end

  local function connect(from, to)
    return from:eval([[
      local ok, err = phub.node.connect(..., 5000)
      return ok or false, err and err.code, tostring(err)
    ]], to.address)
  end

  it("is refused without a timeout whichever side connects, and again", function()
    two = c:add { node = cookie(2) }
    for _ = 1, 3 do
      for _, pair in ipairs { { one, two }, { two, one } } do
        local ok, code, text = connect(pair[1], pair[2])
        assert.same({ false, "bad_cookie" }, { ok, code })
        for _, secret in ipairs(SECRETS) do assert.is_nil(text:find(secret, 1, true)) end
      end
    end
    refused()
  end)

  it("that joins is refused each time it tries, and both say so once", function()
    two = c:launch { node = ("{ cookie = %q, join = { %q } }"):format(SECRETS[2], one.address) }:ready()
    local began = uv.hrtime()
    while uv.hrtime() - began < REDIALS_MS * 1e6 do uv.run "nowait" uv.sleep(20) end
    refused()
  end)

  it("leaves both hubs at work, and the right one is let in", function()
    two = c:add { node = cookie(2) }
    connect(two, one)
    for _, node in ipairs { one, two } do
      assert.equal("ok", node:eval [[
        local specs = require "spec.support.census".specs("c", 10)
        return phub.start_children("h", specs, { awaitable = true }):await().status ]])
      assert.equal(node.name, node:eval [[ return phub.call("h", "c1", "where") ]])
    end
    local three = c:add { node = ("{ cookie = %q, join = { %q } }"):format(SECRETS[1], one.address) }
    eventually(function() return #one:sees() == 1 and #three:sees() == 1 end)
    assert.same({ three.name }, one:sees())
    assert.same({}, two:sees())
  end)
end)

describe("a cluster whose cookie changes", function()
  local c

  after_each(function()
    if c then c:stop() end
    c = nil
    os_process.finish()
  end)

  local function add(cookies)
    local join = c and ("join = { %q }"):format(c:live()[1].address) or ""
    local options = { node = ("{ cookie = %s, %s }"):format(cookies, join), join = false }
    if c then return c:add(options) end
    c = cluster.start(1, options)
    return c[1]
  end

  local function children()
    local n = 0
    for _, node in ipairs(c:live()) do
      n = n + node:eval [[
        local n = 0
        for _ in pairs(phub.process_list("h", "local")) do n = n + 1 end
        return n ]]
    end
    return n
  end

  it("keeps its children while its nodes are restarted one by one, with both and with the new one", function()
    add '"old"'
    add '"old"'
    c:settle()
    assert.equal("ok", c[1]:eval [[
      local specs = require "spec.support.census".specs("c", 20)
      return phub.start_children("h", specs, { awaitable = true }):await().status ]])
    for _, cookies in ipairs { '{ "new", "old" }', '"new"' } do
      for _ = 1, 2 do
        c:live()[1]:stop()
        add(cookies)
        c:settle()
        eventually(function() return children() == 20 end)
      end
    end
    local late = add '"old"' -- which nobody takes any more
    assert.same({ false, "bad_cookie" }, late:eval([[
      local ok, err = phub.node.connect(...)
      return { ok or false, err and err.code } ]], c:live()[1].address))
  end)

  it("takes eight, each of up to 1024 bytes", function()
    local list = {}
    for i = 1, 8 do list[i] = ("%q"):format(tostring(i):rep(1024)) end
    add("{ " .. table.concat(list, ", ") .. " }")
    for _, one in ipairs { list[1], list[8] } do add(one) end
    eventually(function() return #c[1]:sees() == 2 end)
  end)
end)
