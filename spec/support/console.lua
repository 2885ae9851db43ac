-- Consoles for specs. `commands.finish` ends them.
local commands = require "spec.support.commands"
local http_client = require "spec.support.http_client"

local console = {}

--- An HTTP client of the console whose address the process prints next. `address` has the token.
function console.of(process)
  local address = process:expect("^Console.-: (http://%S+)$", commands.MS):match "http://%S+"
  local port, token = address:match ":(%d+)/#token=(%x+)$"
  local client = http_client.at(tonumber(port), token)
  client.address = address
  client.process = process

  --- The result of a request that must succeed.
  function client:ask(name, body)
    local status, answer = self:post("/api/" .. name, body or {})
    assert(status == 200, answer.error and answer.error.message)
    return answer.result
  end
  return client
end

--- Runs `phub console --at AT ...`.
function console.start(at, ...) return console.of(commands.phub { "console", "--at", at, ... }) end

return console
