-- The console of `phub serve --dev`, which runs in the node. It keeps its address across reloads, so an open page goes on.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local out = require "phub.command.base.print"
local reload = require "phub.app.command.serve.reload"
local secrets = require "phub.internal.secrets"
local server = require "phub.command.console.server"

local VARIABLE = "PHUB_RELOADED_CONSOLE" -- "PORT TOKEN"

---@return phub.console.link
local function own_link()
  return {
    node = core.node_self(),
    ask = function(_, question, _, each) return ask.answer(question, each) end,
    learn = function() end,
    replace = function() return false end,
  }
end

--- Starts the console, and prints its address.
return function()
  local inherited = os.getenv(VARIABLE) or ""
  local port, token = inherited:match "^(%d+) (%x+)$"
  local console, err
  if port then
    secrets.remember_value(inherited)
    console = server.start { port = math.tointeger(port) or 0, token = token, link = own_link(), can_write = true }
  end
  -- Whoever has taken the port may have got the token from the page, so a new port gets a new token.
  if not console then console, err = server.start { port = 0, link = own_link(), can_write = true } end
  if not console then return out.complain("the console cannot start: " .. tostring(err)) end
  reload.pass_on(VARIABLE, ("%d %s"):format(console.port, console.token))
  out.line("Console: " .. console.url)
  out.flush()
end
