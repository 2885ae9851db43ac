-- The command `phub`: runs nodes, asks one about the cluster, and tells it what to do.
--
-- Each command is a module of this folder: a phub.command.
require "phub.internal.lua_version"
local notices = require "phub.backup.notices"
local options = require "phub.command.base.options"
local out = require "phub.command.base.print"

---@class phub.command : phub.command.declared
---@field summary string  for the list of commands
---@field notes? string  for its own help
---@field asks boolean  it needs a node
---@field run fun(given: table, node?: phub.command.link): integer?  an exit code, default 0

local command = {
  DONE = 0,        -- it did what was asked
  NO = 1,          -- the answer is no: a child does not run, a call has failed
  WRONG_USE = 2,
  UNREACHABLE = 3, -- no node could be asked
}

--- In the order of the help.
local NAMES = {
  "new", "serve", "run", "simulate", "check", "types", "ready", "console",
  "status", "ps", "why", "inspect", "call", "cast", "start", "restart", "stop", "state", "abandon", "logs", "tail",
  "history", "drain", "forget", "reset-cluster-size", "backup", "archive", "restore", "verify", "import", "find",
  "each", "index", "profile", "shell", "completion",
}
command.names = NAMES

-- Of the commands that ask a node, these change nothing.
local READERS = { status = true, ps = true, why = true, logs = true, tail = true, history = true, backup = true,
  find = true, profile = true, inspect = true }

local COMMON = { help = { help = "shows this help, like -h" } }
local ASKING = {
  at = { value = "NODE", help = "the name or address of the node to query (default: PHUB_NODE, or a local node)" },
  json = { help = "print JSON" },
}

local function is_name(word)
  for _, name in ipairs(NAMES) do
    if word == name then return true end
  end
  return false
end

--- A command with the options that all have.
---@param name string
---@return phub.command
function command.load(name)
  local it = require("phub.command." .. name:gsub("-", "_"))
  it.options = it.options or {}
  for _, more in ipairs { COMMON, it.asks and ASKING or {} } do
    for key, option in pairs(more) do it.options[key] = option end
  end
  return it
end

local function list_commands()
  out.line "usage: phub COMMAND [OPTIONS] [ARGUMENTS]\n"
  local rows = {}
  for i, name in ipairs(NAMES) do rows[i] = { "  " .. name, command.load(name).summary } end
  out.columns(rows)
  out.line [[

Run phub COMMAND --help for the options of a command.

The cluster's cookie is read from PHUB_COOKIE, or from the file named by PHUB_COOKIE_FILE. Connections between hosts
are encrypted, unless PHUB_TLS=false. For certificates, set PHUB_TLS_CERT, PHUB_TLS_KEY and PHUB_TLS_CA to their paths.

Exit codes: 0 success, 1 the operation or check failed, 2 invalid usage, 3 no node could be reached or chosen.]]
end

local function explain(name, it)
  out.line(("usage: phub %s [OPTIONS]%s\n\n%s"):format(name, it.arguments and " " .. it.arguments or "", it.summary))
  if it.notes then out.line("\n" .. it.notes) end
  local rows = {}
  for key, option in pairs(it.options) do
    local value = option.value and " " .. option.value or ""
    rows[#rows + 1] = { ("  %s%s"):format(options.written(key), value), option.help }
  end
  table.sort(rows, function(a, b) return a[1] < b[1] end)
  out.line ""
  out.columns(rows)
end

---@param name string
---@param given table
---@return boolean
local function is_read_only(name, given)
  if name == "state" then return given[1] == "get" or given[1] == "export" end
  if name == "console" then return not given.write end
  return READERS[name] == true
end

local function run_asking(name, it, given)
  local phub = require "phub"
  return phub.run(function()
    local node, problem = require "phub.command.base.link".open(given.at, { only_reads = is_read_only(name, given) })
    if node then return it.run(given, node) end
    out.complain(problem)
    return command.UNREACHABLE
  end)
end

--- Shows an error that a node has answered.
---@param err phub.error
---@return integer  the exit code
function command.failed(err)
  out.complain(tostring(err))
  local unreachable = err.code == "noconnection" or err.code == "node_receive_timeout"
  return unreachable and command.UNREACHABLE or command.NO
end

--- The user has written something wrong.
---@param problem string
---@return integer  the exit code
function command.misused(problem)
  out.complain(problem)
  return command.WRONG_USE
end

--- `phub run --name two` is short for two@HOST, but other commands need all of that.
---@param name? string
---@return boolean  it is no node's name, and the user was told
function command.refuse_node(name)
  if not name or name:find "@" then return false end
  out.complain(name .. ": the whole name of a node expected, as `phub status` shows it")
  return true
end

---@param words string[]
---@return integer?
local function dispatch(words)
  local name = words[1] and words[1]:gsub("_", "-")
  if name == "--help" or name == "-h" or name == "help" then
    if is_name(words[2]) then return dispatch { words[2], "--help" } end
    list_commands()
    return command.DONE
  end
  if name == "--version" then
    out.line(require "phub"._VERSION)
    return command.DONE
  end
  if not name or not is_name(name) then
    local problem = name and ("there is no command %s"):format(words[1]) or "which command?"
    return command.misused(problem .. "; phub --help lists them")
  end
  local it = command.load(name)
  local given, problem = options.parse({ table.unpack(words, 2) }, it)
  if not given then
    return command.misused(("%s: %s; phub %s --help says more"):format(name, problem, name))
  end
  if given.help then
    explain(name, it)
    return command.DONE
  end
  notices.warn = out.complain
  notices.progress = out.progress
  require "phub.core".expect_run() -- programs that the command runs need not call phub.run
  if not it.asks then return it.run(given) end
  return run_asking(name, it, given) or command.DONE
end

---@param words string[]
---@return integer?  an exit code; nil: the program ends as any program of Lua's
function command.main(words)
  local code = dispatch(words)
  local runs_program = not code or io.type(io.stdout) == "closed file"
  if runs_program then return code end
  local written, why = out.flush()
  if not written then out.complain("the answer cannot be written: " .. why) end
  return written and code or command.NO
end

return command
