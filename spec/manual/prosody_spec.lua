-- extra: needs Prosody
-- also: thread
-- examples/prosody: an XMPP server as a node, which lets a client talk with a child of a hub. All is on loopback.
local socket = require "socket"
local uv = require "luv"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"
local SLOWER = require "spec.support.slower"

-- No certificates, no other servers, and no port but the one for clients.
local CONFIG = [[
  run_as_root = true
  data_path, pidfile = %q, "pid"
  plugin_paths = { "%s/examples/prosody" }
  modules_enabled = { "saslauth" }
  modules_disabled = { "s2s", "s2s_auth_certs" }
  interfaces = { "127.0.0.1" }
  c2s_ports = { %d }
  c2s_direct_tls_ports = {}
  c2s_require_encryption = false
  authentication = "anonymous"
  storage = "memory"
  log = { info = "*console" }
  VirtualHost "localhost"
  Component "games.localhost" "phub"
    phub_node = { name = %q, cookie = %q, join = { %q } }
    phub_hub = "h"
    phub_start = { "spec_game", "start" }
]]

-- A server that only the node on which it is defined can run.
local GAME = [[
  local game = { init = function(name) return { name = name, moves = 0 } end }
  function game.start(name)
    if name == "go" then return nil, "nobody knows the rules" end
    return phub.gen_server.start_link(game, name)
  end
  function game.handle_call(state, message)
    state.moves = state.moves + 1
    return ("%s: move %d is %s, by %s"):format(state.name, state.moves, message.text, message.from:match "@(%w+)")
  end
  package.loaded["spec_game"] = game
]]

-- A connection, and a function that sends text and gives the answer up to a pattern.
local function connect(port)
  local client = eventually(function() return socket.connect("127.0.0.1", port) end, 30000)
  client:settimeout(10 * SLOWER)
  return client, function(text, last)
    assert(client:send(text))
    local answer = ""
    while not answer:find(last) do answer = answer .. assert(client:receive(1)) end
    return answer
  end
end

local function is_idle(pid)
  local stat <close> = assert(io.open(("/proc/%d/stat"):format(pid)))
  return stat:read "a":match ".*%) (%a)" == "S"
end

local STREAM = [[<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'
  to='localhost' version='1.0'>]]

describe("the module for Prosody", function()
  local c, folder

  before_each(function()
    c, folder = cluster.start(1), assert(uv.fs_mkdtemp "/tmp/prosody-XXXXXX")
  end)
  after_each(function()
    c:stop()
    os_process.sh("rm -r " .. folder)
  end)

  it("lets a client talk with a child of a hub, and leaves the cluster with the server", function()
    c[1]:eval(GAME)
    local port, name = free_ports(1)[1], c.prefix .. "xmpp@127.0.0.1"
    do
      local file <close> = assert(io.open(folder .. "/prosody.cfg.lua", "w"))
      file:write(CONFIG:format(folder, uv.cwd(), port, name, cluster.cookie, c[1].address))
    end
    local prosody = os_process.start("prosody", { args = { "-F", "--config", folder .. "/prosody.cfg.lua" } })

    local client, ask = connect(port)
    ask(STREAM, "</stream:features>")
    ask("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='ANONYMOUS'/>", "<success[^>]*>")
    ask(STREAM, "</stream:features>")
    ask("<iq type='set' id='1'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>", "</iq>")
    local function say(child, text)
      return ask(("<message to='%s@games.localhost' type='chat'><body>%s</body></message>"):format(child, text),
        "</message>")
    end
    assert.matches("<body>chess: move 1 is e4, by localhost</body>", say("chess", "e4"), 1, true)
    assert.matches("<body>chess: move 2 is d4, by localhost</body>", say("chess", "d4"), 1, true)
    assert.matches("<service-unavailable", say("go", "pass"), 1, true)

    assert.same({ name }, c[1]:sees())
    -- Prosody handles a signal between any two instructions, and must not be in a write or a disconnect then.
    eventually(function() return is_idle(prosody.pid) end)
    prosody:signal "term"
    ask("", "</stream:stream>")
    client:close()
    assert.same({ code = 0 }, prosody:wait(30000))
    eventually(function() return #c[1]:sees() == 0 end)
    assert.equal(0, c[1]:logged "is down")
  end)
end)
