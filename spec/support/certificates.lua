-- Certificates for specs, made once a process with the openssl command (certificates.sh lists the files).
--
--   local certificates = require "spec.support.certificates"
--   certificates.node("expired")          -- Lua source of a table for node.start: { tls = {...} }
local uv = require "luv"
local os_process = require "spec.support.os_process"

local certificates = {}

local dir

--- Runs a shell command that must succeed. (`os.execute` does not work under ThreadSanitizer.)
---@param command string
function certificates.run(command)
  local result, _, errors = os_process.sh(command, 60000, { env = { LD_PRELOAD = false } })
  assert(result.code == 0, errors)
end

local function paths_in(folder)
  local paths, scan = {}, uv.fs_scandir(folder)
  for name in function() return scan and uv.fs_scandir_next(scan) end do paths[#paths + 1] = folder .. "/" .. name end
  return paths
end

--- Removes a folder of files.
---@param folder string
---@param paths? string[] its files, for a finalizer: a scan that begins while the interpreter ends is never freed
function certificates.remove(folder, paths)
  for _, path in ipairs(paths or paths_in(folder)) do os.remove(path) end
  os.remove(folder)
end

--- Where the files are; makes them at first. They go with this process.
---@return string
function certificates.dir()
  if not dir then
    dir = os.tmpname()
    os.remove(dir)
    certificates.run(("mkdir %s && spec/support/certificates.sh %s 127.0.0.1"):format(dir, dir))
    certificates.cleaner = setmetatable(paths_in(dir), { __gc = function(paths) certificates.remove(dir, paths) end })
  end
  return dir
end

--- The value of `tls` in node.start, for a certificate of the given name.
---@param cert? string  default "127.0.0.1"
---@param more? string  further fields: "required = false"
---@param ca? string  default "ca"
---@return string
function certificates.tls(cert, more, ca)
  cert = cert or "127.0.0.1"
  local key = cert == "expired" and "127.0.0.1" or cert
  local at = certificates.dir()
  return ("{ cert = %q, key = %q, ca = %q, %s }"):format(at .. "/" .. cert .. ".pem", at .. "/" .. key .. ".key",
    at .. "/" .. (ca or "ca") .. ".pem", more or "")
end

--- The same, in a table for the option `node` of spec.support.cluster.
function certificates.node(...)
  return ("{ tls = %s }"):format(certificates.tls(...))
end

return certificates
