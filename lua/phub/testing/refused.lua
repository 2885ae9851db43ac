-- What simulated nodes refuse: it would reach the real world, where a seed repeats nothing.
local core = require "phub.core"

local CORE = {
  offload = "process.offload", wait_fd = "process.wait_fd", fd = "phub.fd", outer_turn = "phub.turn",
  adopt_fd = "phub.socket",
}
local LIBRARIES = {
  io = { "open", "lines", "popen", "tmpfile", "input", "output", "read" },
  os = { "execute", "remove", "rename", "tmpname" },
  ["socket.core"] = { "tcp", "tcp4", "tcp6", "udp", "udp4", "udp6", "connect", "select", "sleep" },
}
local MODULES = { luv = true, _cqueues = true, lfs = true, posix = true } -- as a whole

local function text(what)
  return what .. " is not simulated: testing.cluster { real = true } runs this test on OS processes"
end

local function refusal(what)
  return function() error(text(what), 2) end
end

local function refuse_fields(module, name)
  for _, field in ipairs(LIBRARIES[name]) do
    if module[field] then module[field] = refusal(("%s.%s"):format(name:match "^%a+", field)) end
  end
end

-- Such a module can be loaded, and tells the time. What else is called raises an error.
local function stand_in(name)
  return setmetatable({ hrtime = function() return math.floor(core.now() * 1e6) end }, {
    __index = function(_, field) return refusal(("%s.%s"):format(name, field)) end,
  })
end

-- Modules that are loaded later.
local function search(name)
  if MODULES[name] then return function() return stand_in(name) end end
  if not LIBRARIES[name] then return end
  local load, path = package.searchers[4](name) -- of C modules
  if type(load) ~= "function" then return load end
  return function()
    local module = load(name, path)
    refuse_fields(module, name)
    return module
  end
end

--- Before any module of phub's that takes these from the core is loaded.
---@return fun() allow_files  for tests that run the command `phub` on simulated nodes
return function()
  local open, remove, rename = io.open, os.remove, os.rename
  for field, name in pairs(CORE) do core[field] = refusal(name) end
  local refuse_offload = core.offload
  function core.offload(module, name, ...) -- phub.crypto's hashes depend only on their arguments
    if module == "phub.core" and name == "scrypt" then return core.scrypt(...) end
    return refuse_offload()
  end
  function core.program_start() return nil, core.error("not_supported", text "os_process") end
  function core.curl_open() error("phub.http has no network here: give testing.cluster a function http", 0) end
  function core.log_to() end -- the node's lines go to the test
  refuse_fields(io, "io")
  refuse_fields(os, "os")
  table.insert(package.searchers, 2, search)
  return function()
    rawset(io, "open", open)
    rawset(os, "remove", remove)
    rawset(os, "rename", rename)
  end
end
