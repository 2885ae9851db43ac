-- Adds the views of actors and runs to `phub console`. Their part of the page is in page/.
local console = {}

local PAGE = debug.getinfo(1, "S").source:match "^@?(.-)[^/]*$" .. "page/"

local FIELDS = {
  summary = "serves a web application on this machine that shows hubs, processes and actors, until interrupted",
  options = {
    write = { help = "allow calling methods, editing states and abandoning runs" },
  },
}

---@type phub.command.addition
function console.extend(_) return FIELDS end

---@return phub.console.views
function console.views()
  return {
    reads = require "phub.app.command.console.reads",
    writes = require "phub.app.command.console.writes",
    default_hub = require "phub.internal.actor_names".HUB,
    folder = PAGE,
    script = "application.js",
  }
end

return console
