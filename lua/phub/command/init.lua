-- The command `phub`: runs nodes, asks one about the cluster, and tells it what to do.
--
-- Each command of hubs is a module of this folder: a phub.command. The application layer has commands of its own, and
-- adds to some of these: see phub.command.extension.
require "phub.internal.lua_version"
local application_layer = require "phub.internal.application_layer"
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

---@class phub.command.subcommand
---@field name string
---@field before string  the command of hubs that follows it in the help
---@field only_reads? boolean  it asks a node, and changes nothing
---@field load fun(): phub.command

--- Returns the fields that replace those of a command of hubs. Options are merged.
---@alias phub.command.addition fun(own: phub.command): table

---@class phub.command.extension  what the application layer adds
---@field subcommands phub.command.subcommand[]
---@field additions table<string, phub.command.addition>  by the name of the command
---@field show_tasks fun(status: phub.inspect.status)  status: below the table of hubs
---@field show_errors fun(status: phub.inspect.status)  status: below the problems
---@field refine_children fun(parts: table[], filter: phub.inspect.filter, given: table, node: phub.command.link)  ps
---@field show_child fun(found: phub.why.answer, node: phub.command.link)  why: below the child's line
---@field is_suspended fun(found: phub.why.answer): boolean  why
---@field send_method fun(given: table, node: phub.command.link, options: table): any, any  call, cast: false for no actor
---@field state_actions table<string, phub.command.state.action>
---@field is_deleted fun(hub: string, packed: string): boolean  state
---@field rows_field fun(saved: table): table  state: the field "rows" of a saved state that has rows
---@field row_changes fun(saved: table, field: any, version: integer): string?, string?  state: or else a problem
---@field count_pending fun(): phub.restore.observer?  restore
---@field console_views fun(): phub.console.views?

local NO_ROWS = "rows need the application layer, which is not installed"

local function do_nothing() end
local function is_never() return false end

---@type phub.command.extension
local HUBS_ALONE = {
  subcommands = {},
  additions = {},
  show_tasks = do_nothing,
  show_errors = do_nothing,
  refine_children = do_nothing,
  show_child = do_nothing,
  is_suspended = is_never,
  send_method = is_never,
  state_actions = {},
  is_deleted = is_never,
  rows_field = function() error(NO_ROWS, 0) end,
  row_changes = function() return nil, NO_ROWS end,
  count_pending = do_nothing,
  console_views = do_nothing,
}

---@type phub.command.extension
local extension = application_layer.load "phub.app.command" or HUBS_ALONE
command.extension = extension

--- In the order of the help.
local OF_HUBS = {
  "run", "ready", "console", "status", "ps", "why", "inspect", "call", "cast", "start", "restart", "stop", "state",
  "logs", "tail", "drain", "forget", "reset-cluster-size", "backup", "archive", "restore", "verify", "import",
  "profile", "shell", "completion",
}

-- Of those that ask a node, these change nothing.
local READERS = { status = true, ps = true, why = true, logs = true, tail = true, backup = true, profile = true,
  inspect = true }

local NAMES = {}
local added = {} ---@type table<string, phub.command.subcommand>
for _, name in ipairs(OF_HUBS) do
  for _, subcommand in ipairs(extension.subcommands) do
    if subcommand.before == name then
      table.insert(NAMES, subcommand.name)
      added[subcommand.name] = subcommand
    end
  end
  table.insert(NAMES, name)
end
command.names = NAMES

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

---@param it table
---@param fields table
local function merge(it, fields)
  for key, field in pairs(fields) do
    if key ~= "options" then it[key] = field end
  end
  for key, option in pairs(fields.options or {}) do it.options[key] = option end
end

--- A command with its additions, and with the options that all have.
---@param name string
---@return phub.command
function command.load(name)
  local own = added[name] and added[name].load() or require("phub.command." .. name:gsub("-", "_"))
  local it = { options = {} }
  merge(it, own)
  if extension.additions[name] then merge(it, extension.additions[name](own)) end
  merge(it, { options = COMMON })
  if it.asks then merge(it, { options = ASKING }) end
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
  if added[name] then return added[name].only_reads == true end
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
