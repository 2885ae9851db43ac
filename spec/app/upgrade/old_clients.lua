-- Clients of earlier releases with this gateway, and these clients with the previous one. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/old_clients.lua OTHER_TREE
local assert = require "luassert"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local socket = require "socket"
local start_clients = require "spec.app.support.meeting_clients"

local other = arg[1] or error "which other tree?"
local APP = "spec/app/support/meeting.lua"
local LETTERS, ECHO_BYTES = 5000, 20000 -- long enough to be sent in parts
local IDLE_SECONDS = 6.5                -- longer than the silence after which a client of 0.4.0 gives up
local COMMIT_0_4 = "6c6417bf"

local function connect(node, tree)
  assert.equal(200, (node:post("/meeting/a/open", { letters = LETTERS })))
  local clients = start_clients(node.port, tree)
  for _, client in ipairs(clients) do client:await(function(report) return report.view end) end
  return clients
end

local function check(node, clients)
  for _, client in ipairs(clients) do
    client:send("say", client.kind)
    client:send("echo", ECHO_BYTES)
  end
  for _, client in ipairs(clients) do
    local report = client:await(function(report) return report.pending == 0 and report.view.total == #clients end)
    assert.same({ [client.kind] = client.user, echo = ECHO_BYTES }, report.outcomes)
    assert.same({ user = client.user, total = #clients, letters = LETTERS }, report.view)
    assert.same({ {}, 0 }, { report.faults, report.gaps }, client.kind)
  end
  assert.same({ http = true, socket = true, lua = true }, select(2, node:get "/meeting/a").present)
end

local _ <close> = setmetatable({}, { __close = gateway.finish })
local current = gateway.serve(APP, { secret = gateway.SECRET })
local previous = gateway.serve(APP, { secret = gateway.SECRET, tree = other })
assert.equal(folders.read(other .. "/lua/phub/app/gateway/client/client.js"), (select(2, previous:get "/_client.js")))

-- A client that has not announced support would take this heartbeat for silence.
local patient = gateway.serve(APP, { secret = gateway.SECRET, args = { "--client-heartbeat", "20000" } })
local tree_0_4 = folders.new()
assert(os.execute(("git archive %s lua | tar -x -C %s"):format(COMMIT_0_4, tree_0_4)))

local clients_0_4 = connect(patient, tree_0_4)
local previous_clients, current_clients = connect(current, other), connect(previous)
socket.sleep(IDLE_SECONDS)
check(patient, clients_0_4)
check(current, previous_clients)
print("ok", "clients of earlier releases call, watch and stay connected")
check(previous, current_clients)
print("ok", "clients call, watch and stay connected with a gateway of the previous release")
