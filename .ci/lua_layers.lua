-- Checks the layers of lua/phub. doc/dev/architecture.md has a picture of them.
--
--   lua5.4 .ci/lua_layers.lua [DIRECTORY]
--
-- A unit is a directory of lua/phub, a file directly in it, or both if they have the same name. A unit may use itself
-- and the units before it. A `require` inside a function counts, and so do a look into package.loaded and a field of the
-- module `phub`, such as `phub.gateway`. Variables are not followed, so call that module's variable `phub`.
--
-- The parts of a unit in PARTS are ordered in the same way. Its other files lie on top, and may use each other.
--
-- Each file also lies on one side of the border between hubs and the application layer, which border.lua describes.
-- Only the application layer may use the binding's second table, phub.app.core, and it must to call a function of that.
--
-- The check does not see the modules that the binding loads by name: app.once and some of its parts
-- (lua/src/app/handler.c), internal.offload in worker threads, and testing.inside in simulated nodes.
local lexer = require "pl.lexer"

local border = dofile(arg[0]:match "^(.-)[^/]*$" .. "border.lua")
local border_c = dofile(arg[0]:match "^(.-)[^/]*$" .. "border_c.lua")

local LAYERS = {
  { "core", "app", "internal" }, -- the binding, the files directly in app, and libraries without a feature
  { "process", "coroutine", "future", "gen_server", "supervisor", "topic", "json", "hook", "log" },
  { "socket", "luv", "cqueues", "copas" }, -- adapters for other libraries
  { "peer", "httpd" }, -- requests between nodes; the HTTP server of the gateway and the console
  { "strategy", "hub", "start_result", "stop_result", "distributor", "hook_manager", "os_process" },
  { "limits" },
  { "once" },
  { "http", "find", "crypto", "rows", "cron" },
  { "backup" },
  { "inspect" }, -- what a node reports and does for the command
  { "meter" },
  { "operator" }, -- what the application layer adds to that
  { "trace" },
  { "sql" },
  { "node", "init" },
  { "actor" },
  { "gateway" },
  { "testing" },
  { "command" },
}

local PARTS = {
  -- Instances and runs; the journal; receipts, keys and the outbox; what a callback's calls, steps and sleeps do.
  once = { "base", "replay", "delivery", "effects" },
  -- Two helpers; one file; a directory of points; the nodes' side; the command's side.
  backup = { "notices", "close_all", "format", "archive", "node", "client" },
  -- `tasks` and `presence` are the side of the program's actor, and `hidden` has phub's own actors.
  actor = { "base", "state", "timers", "observe", "tasks", "presence", "readers", "events", "barrier", "waits",
    "image", "server", "hidden_types", "hidden" },
  gateway = { "base", "limits", "auth", "live", "call", "http", "route", "websocket", "socket" },
  command = { "base" },
}

-- In these, a folder that is not in PARTS lies on top too.
local HAS_TOP_FOLDERS = { command = true }

-- Other units may use only the init.lua of these. `once` calls them only through a host and registered functions.
local HAS_ENTRY = { once = true }

local APP_CORE = "phub.app.core"

local rank, count = {}, 0
for _, layer in ipairs(LAYERS) do
  for _, unit in ipairs(layer) do
    count = count + 1
    rank[unit] = count
  end
end

local problems = 0
local function problem(...)
  problems = problems + 1
  print(string.format(...))
end

local TOP = math.huge

local function rank_in(unit, part)
  for i, name in ipairs(PARTS[unit]) do
    if name == part then return i end
  end
  return TOP
end

-- A folder of `app` that has the name of a unit belongs to that unit. `name` is a path or a module below phub.
local function without_app(name)
  local unit = name:match "^app[./]([%w_]+)"
  return rank[unit] and name:sub(#"app/" + 1) or name
end

local function check_use(place, unit, part, module)
  module = module:gsub("^phub%.(.*)", function(name) return "phub." .. without_app(name) end)
  local used = module == "phub" and "init" or module:match "^phub%.([%w_]*)"
  if not used or module == APP_CORE then return end
  local used_part = module:match "^phub%.[%w_]+%.([%w_]+)"
  if not rank[used] then
    problem("%s: uses %s, which is not in LAYERS", place, module)
  elseif rank[used] > rank[unit] then
    problem("%s: %s uses %s, which lies above it", place, unit, module)
  elseif used ~= unit and HAS_ENTRY[used] and module ~= "phub." .. used then
    problem("%s: %s uses %s instead of the entry module phub.%s", place, unit, module, used)
  elseif used == unit and PARTS[unit] and rank_in(unit, used_part) > rank_in(unit, part) then
    problem("%s: %s/%s uses %s, which lies above it", place, unit, part, module)
  end
end

-- `name` is a file's path below lua/phub without ".lua", or a module's name in that form.
local function is_application(name) return name:find "^app/" or border.FORWARDERS[name] end

local function check_border(place, file, module)
  local used = module:match "^phub%.(.*)"
  local is_loader = used == "internal.application_layer"
  if is_loader and not border.ENTRY_POINTS[file] then
    return problem("%s: %s uses %s, but is no entry point", place, file, module)
  end
  if not used or not is_application((used:gsub("%.", "/"))) then return end
  if is_application(file) or border.ENTRY_POINTS[file] then return end
  problem("%s: %s uses %s, which belongs to the application layer", place, file, module)
end

-- Without comments. The kind of a punctuation mark is that mark.
local function tokens_of(path)
  local file <close> = assert(io.open(path))
  local tokens = setmetatable({}, { __index = function() return {} end })
  local stream = lexer.lua(file:read "a" .. "\n")
  for kind, text in stream do tokens[#tokens + 1] = { kind = kind, text = text, line = lexer.lineno(stream) } end
  return tokens
end

-- The module that `require` or `loaded` at position i is about, and the position of its name.
local function module_at(tokens, i)
  if tokens[i].kind ~= "iden" or tokens[i].text ~= "require" and tokens[i].text ~= "loaded" then return nil end
  if tokens[i + 1].kind == "." then return tokens[i + 2].text, i + 2 end
  local at = tokens[i + 1].kind == "string" and i + 1 or i + 2
  if tokens[i - 2].text == "xpcall" then -- the name follows the handler
    repeat at = at + 1 until tokens[at - 1].kind == "," or at > #tokens
  end
  if tokens[at].kind == "string" then return tokens[at].text:gsub("/", "."), at end
end

-- The module behind a field of `phub`, if that field follows position i.
local function field_after(tokens, i)
  if tokens[i + 1].kind == ")" or tokens[i + 1].kind == "]" then i = i + 1 end
  local name = (tokens[i + 1].kind == "." or tokens[i + 1].kind == "[") and tokens[i + 2].text
  return rank[name] and "phub." .. name
end

-- The names in the application layer's tables of C functions, unless a table of hubs has the name too.
local function read_app_functions()
  local of_app, of_hubs = {}, {}
  local listing <close> = assert(io.popen "find lua/src -name '*.c' -not -path '*/test/*'")
  for path in listing:lines() do
    local file <close> = assert(io.open(path))
    local names = border_c.is_application(path) and of_app or of_hubs
    for name in file:read "a":gmatch '{"([%w_]+)", [%w_]+}' do names[name] = true end
  end
  for name in pairs(of_hubs) do of_app[name] = nil end
  return of_app
end
local IS_APP_FUNCTION = read_app_functions()

local function check_app_functions(path, tokens)
  local has_app_core = false
  for i = 1, #tokens do
    if module_at(tokens, i) == APP_CORE then has_app_core = true end
    local is_core = tokens[i].text == "core" and not has_app_core or tokens[i].text == "phub.core"
    if is_core and tokens[i + 1].kind == "." and IS_APP_FUNCTION[tokens[i + 2].text] then
      problem("%s:%d: %s is a function of %s", path, tokens[i].line, tokens[i + 2].text, APP_CORE)
    end
  end
end

local function check_file(path, name)
  if name == "app/core.lua" then return end
  local layered = without_app(name)
  local unit, part, is_folder = layered:match "^[^/.]+", layered:match "/([^/.]+)", layered:find "/.*/" ~= nil
  if not rank[unit] then return problem("%s: %s is not in LAYERS", path, unit) end
  if is_folder and PARTS[unit] and not HAS_TOP_FOLDERS[unit] and rank_in(unit, part) == TOP then
    return problem("%s: %s/%s is not in PARTS", path, unit, part)
  end
  local tokens = tokens_of(path)
  check_app_functions(path, tokens)
  for i = 1, #tokens do
    local token = tokens[i]
    local module, at = module_at(tokens, i)
    local is_variable = token.kind == "iden" and token.text == "phub" and tokens[i - 1].kind ~= "."
    local field = is_variable and field_after(tokens, i) or module == "phub" and field_after(tokens, at)
    for _, used in ipairs { module or field, module and field } do
      if not used then break end
      local place = path .. ":" .. token.line
      check_use(place, unit, part, used)
      check_border(place, name:gsub("%.lua$", ""), used)
    end
  end
end

local root, files = (arg[1] or "lua/phub"):gsub("/+$", ""), 0
local listing <close> = assert(io.popen(("find '%s' -name '*.lua' | sort"):format(root)))
for path in listing:lines() do
  files = files + 1
  check_file(path, path:sub(#root + 2))
end
print(("Lua layers: %d files, %d problems"):format(files, problems))
os.exit(problems == 0 and files > 0)
