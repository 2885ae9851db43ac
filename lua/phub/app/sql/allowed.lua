-- The databases that `phub serve --allow-database` leaves reachable. Names are not resolved.
local allowed_hosts = require "phub.app.http.allowed_hosts"

local allowed = {}

local DEFAULT_PORT = "5432"

local targets ---@type table<string, true>?  nil: every database
local condition ---@type phub.restriction_condition?

--- The form in which targets are compared; nil for anything but HOST:PORT/NAME. HOST may be a socket's directory.
---@param target string
---@return string?
function allowed.normalize(target)
  local host, port, name = target:match "^(.-):(%d+)/(.+)$"
  if host and not host:find "^/" then host = allowed_hosts.normalize(host) end
  return host and ("%s:%s/%s"):format(host, port, name)
end

---@param list string[]  that `normalize` accepts
---@param only_if? phub.restriction_condition
function allowed.restrict(list, only_if)
  targets = {}
  condition = only_if
  for _, target in ipairs(list) do targets[assert(allowed.normalize(target))] = true end
end

-- An empty item is false.
local function split(text)
  local items = {}
  for item in (text .. ","):gmatch "(.-)," do table.insert(items, item ~= "" and item) end
  return items
end

--- Why the connection must not be made or used; nil if every server that libpq may try is allowed.
---@param native table  of core.sql_open
---@return string?
function allowed.refusal(native)
  if not targets then return nil end
  local cause = condition and condition()
  if condition and not cause then return nil end
  local hosts, addresses = split(native:option "host"), split(native:option "hostaddr")
  local ports = split(native:option "port")
  for i = 1, math.max(#hosts, #addresses) do
    local port = ports[#ports == 1 and 1 or i] or DEFAULT_PORT
    local target = ("%s:%s/%s"):format(addresses[i] or hosts[i] or "", port, native:option "dbname")
    if not targets[allowed.normalize(target)] then
      local may_show_password = target:find "@" -- libpq misreads a password with an unescaped @ or /
      return ("%s is unreachable, because %s--allow-database does not name it")
        :format(may_show_password and "the database" or target, cause and cause .. " and " or "")
    end
  end
end

return allowed
