-- `phub console`: a web application over the questions that the other commands ask.
--
-- The page (page/) sends requests to server.lua, which checks them and passes them to reads.lua, processes.lua or the
-- application layer's views. These ask a node: through connection.lua, or directly under `phub serve --dev`. Nothing is
-- asked after the start unless the page asks.
local clusters = require "phub.command.base.clusters"
local command = require "phub.command"
local link = require "phub.command.base.link"
local out = require "phub.command.base.print"

local MAX_PORT = 65535

---@param given table
---@param node phub.command.link
---@return integer?
local function run(given, node)
  local port = math.tointeger(tonumber(given.port or 0))
  if not port or port < 0 or port > MAX_PORT then return command.misused "--port: 0 to 65535 expected" end
  local _, err = node:ask { "overview", "types" }
  if err then return command.failed(err) end
  local cluster, problem = link.identify(node)
  if not cluster then return command.failed(assert(problem)) end
  link.pin(cluster)
  local can_write, targets = given.write == true, link.fallbacks(cluster, given.at)
  local connection = require "phub.command.console.connection".new(cluster, targets, can_write)
  local console, failure = require "phub.command.console.server".start {
    port = port, link = connection, can_write = can_write, cluster = clusters.describe(cluster),
  }
  if not console then return command.failed(assert(failure)) end
  console.cluster:read_presence() -- so that the present members can stand in, also if no page is open yet
  if given.json then
    out.json { url = console.url }
  else
    out.line(("Console%s: %s"):format(given.write and "" or " (read-only)", console.url))
  end
  if out.flush() then require "phub.core".sleep(math.huge) end
end

return {
  summary = "serves a web application on this machine that shows hubs and processes, until interrupted",
  notes = "Open the printed address. It contains a token that gives access to every state, so keep it secret.",
  asks = true,
  options = {
    port = { value = "PORT", help = "the port on 127.0.0.1 (default: a free one)" },
  },
  run = run,
}
