-- The hosts that `phub serve --allow-host` leaves reachable. Names are compared as text, and are not resolved.
local core = require "phub.core"

local allowed_hosts = {}

local allowed ---@type table<string, true>?  nil: every host
local warned, warnings = {}, 0

local MAX_WARNINGS = 100

--- The form in which hosts are compared; nil for anything but a name or an address.
---@param host string
---@return string?
function allowed_hosts.normalize(host)
  host = host:lower()
  local address = host:match "^%[(.*)%]$" or host
  if address:find "^%x*:%x*:[%x:.]*$" then return address end
  return host:gsub("%.$", ""):match "^[a-z0-9._\128-\255-]+$"
end

---@param hosts string[]  that `normalize` accepts
function allowed_hosts.restrict(hosts)
  allowed = {}
  for _, host in ipairs(hosts) do allowed[assert(allowed_hosts.normalize(host))] = true end
end

-- nil for an authority that libcurl might read differently, such as one with two "@".
local function host_of(url)
  local authority = (url:match "^%a+://([^/?#]+)" or ""):gsub("^[^@\\]*@", "")
  local host = authority:match "^(%b[]):?%d*$" or authority:match "^([^:]+):?%d*$"
  return host and allowed_hosts.normalize(host)
end

--- Why the URL must not be requested; nil if it may be. The first refusal of a host is logged.
---@param url string
---@return string?
function allowed_hosts.refusal(url)
  if not allowed then return nil end
  local host = host_of(url) or "a malformed host"
  if allowed[host] then return nil end
  local text = host .. " is unreachable, because --allow-host does not name it"
  if not warned[host] and warnings < MAX_WARNINGS then
    warned[host] = true
    warnings = warnings + 1
    core.log("warn", "phub.http: " .. text)
  end
  return text
end

return allowed_hosts
