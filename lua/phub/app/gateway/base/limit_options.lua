-- The limits that are options of a gateway. Each is also a flag of `phub serve`.

---@class phub.gateway.limit_option  an integer
---@field default integer
---@field min? integer  default 1
---@field max? integer
---@field unit string
---@field help string

---@type table<string, phub.gateway.limit_option>
return {
  timeout = { default = 10000, unit = "MS", help = "how long a request waits for its result" },
  io_timeout = { default = 30000, unit = "MS", help = "how long a connection may make no progress" },
  client_heartbeat = { default = 2000, min = 100, max = 600000, unit = "MS", help = "between heartbeats to clients" },
  client_timeout = { default = 25000, min = 100, unit = "MS", help = "how long a client may pause" },
  max_body = { default = 1 << 20, max = 32 << 20, unit = "BYTES", help = "the largest body or message" },
  max_calls = { default = 128, unit = "COUNT", help = "unanswered calls to one actor" },
  max_connections = { default = 10000, unit = "COUNT", help = "connections of clients" },
}
