-- Refuses effects while the rules file and its modules load outside the nodes. They may read files.
--
-- Modules keep functions in variables. So a guard stays harmless when the loading has ended, and acts again in the next.
-- This guards against a program's ordinary effects. It is no protection against a hostile one.
local core = require "phub.core"

local loading = {}

--- The C modules without effects. Sockets are refused in another way.
loading.PURE_LIBRARIES = { "cjson", "cjson.safe", "lpeg", "lua-utf8", "mime.core", "socket.core" }

--- The functions with effects, by module. Those of any other C module all count as such.
local EFFECTS = {
  io = { "popen", "tmpfile", "output" },
  os = { "execute", "exit", "remove", "rename", "tmpname" },
  package = { "loadlib" },
  phub = { "start_link" },
  ["phub.actor"] = { "start" },
  ["phub.app.core"] = { "curl_begin", "sql_open" },
  ["phub.gateway"] = { "start" },
  ["phub.node"] = { "start" },
  ["socket.core"] = { "tcp", "tcp4", "tcp6", "udp", "udp4", "udp6", "connect" },
}
local IS_HARMLESS = { ["luv.hrtime"] = true, ["term.core.isatty"] = true } -- luassert calls the second as it loads

local is_loading = false

local function refuse(what) error(what .. " is not simulated while the rules file loads", 3) end

local function guard(act, what)
  return function(...)
    if is_loading then refuse(what) end
    return act(...)
  end
end

local function guard_open(open)
  return function(path, mode)
    if is_loading and tostring(mode):find "[wa+]" then refuse "io.open for writing" end
    return open(path, mode)
  end
end

local function is_c_module(name)
  if package.searchpath(name, package.path) then return false end
  return (package.searchpath(name, package.cpath) or package.searchpath(name:match "^[^.]*", package.cpath)) ~= nil
end

--- Replaces the functions with effects, until the result is closed.
---@param is_allowed table<string, true>  C modules
local function confine(is_allowed)
  local replaced, is_guarded = {}, {}
  local function replace(module, field, value)
    table.insert(replaced, { module = module, field = field, value = rawget(module, field) })
    rawset(module, field, value)
  end
  local function guard_module(name)
    local module = package.loaded[name]
    if is_guarded[name] or type(module) ~= "table" then return end
    is_guarded[name] = true
    for _, field in ipairs(EFFECTS[name] or {}) do
      if module[field] then replace(module, field, guard(module[field], name .. "." .. field)) end
    end
    if EFFECTS[name] or is_allowed[name] or not is_c_module(name) then return end
    for field, value in pairs(module) do
      local what = ("%s.%s"):format(name, field)
      if type(value) == "function" and not IS_HARMLESS[what] then replace(module, field, guard(value, what)) end
    end
  end
  local plain_require = require
  replace(_G, "require", function(name)
    local module, path = plain_require(name)
    if is_loading then guard_module(name) end
    return module, path
  end)
  replace(io, "open", guard_open(io.open))
  for name in pairs(EFFECTS) do guard_module(name) end
  core.forbid_effects(function() refuse "a socket, a program or an offloaded function" end)
  is_loading = true
  return setmetatable({}, { __close = function()
    is_loading = false
    core.forbid_effects(nil)
    for i = #replaced, 1, -1 do rawset(replaced[i].module, replaced[i].field, replaced[i].value) end
  end })
end

--- The file may use its `libraries` before it has returned their names, so they are read from its text.
---@param file string  of the rules
---@return table<string, true>
local function libraries_of(file)
  local handle <close> = assert(io.open(file, "rb"))
  local listed, is_allowed = handle:read "a":match "libraries%s*=%s*(%b{})" or "", {}
  for name in listed:gmatch "[%w_.-]+" do is_allowed[name] = true end
  for _, name in ipairs(loading.PURE_LIBRARIES) do is_allowed[name] = true end
  return is_allowed
end

--- Calls a function that loads the rules file or one of its modules.
---@param file string  of the rules
---@param fn function
---@return any ...  its results
function loading.run(file, fn, ...)
  if is_loading then return fn(...) end
  local _ <close> = confine(libraries_of(file))
  return fn(...)
end

return loading
