-- The hosts that `phub serve --allow-host` leaves reachable. Hosts are compared as libcurl reads them, and names are
-- not resolved.
local core = require "phub.app.core"

local allowed_hosts = {}

--- Says why a restriction is in force, or returns nil while it is not. May wait.
---@alias phub.restriction_condition fun(): string?

local allowed ---@type table<string, true>?  nil: every host
local condition ---@type phub.restriction_condition?
local warned, warnings = {}, 0

local MAX_WARNINGS = 100

-- In lower case, and without the brackets of an address or the last dot of a name.
local function host_of(url)
  local host = core.url_host(url)
  if not host then return nil end
  host = host:lower()
  return host:match "^%[(.*)%]$" or host:gsub("%.$", ""):match ".+"
end

--- The form in which hosts are compared; nil for anything but a name or an address.
---@param host string
---@return string?
function allowed_hosts.normalize(host)
  local address = host:match "^%[(.*)%]$" or host
  if address:find "^%x*:%x*:[%x:.]*$" then return host_of(("http://[%s]"):format(address)) end
  return host:find "^[A-Za-z0-9._\128-\255-]+$" and host_of("http://" .. host)
end

---@param hosts string[]  that `normalize` accepts
---@param only_if? phub.restriction_condition
function allowed_hosts.restrict(hosts, only_if)
  allowed = {}
  condition = only_if
  for _, host in ipairs(hosts) do allowed[assert(allowed_hosts.normalize(host))] = true end
end

--- Why the URL must not be requested; nil if it may be. The first refusal of a host is logged.
---@param url string
---@return string?
function allowed_hosts.refusal(url)
  if not allowed then return nil end
  local host = host_of(url) or "a malformed host"
  if allowed[host] then return nil end
  local cause = condition and condition()
  if condition and not cause then return nil end
  local text = ("%s is unreachable, because %s--allow-host does not name it")
    :format(host, cause and cause .. " and " or "")
  if not warned[host] and warnings < MAX_WARNINGS then
    warned[host] = true
    warnings = warnings + 1
    core.log("warn", "phub.http: " .. text)
  end
  return text
end

return allowed_hosts
