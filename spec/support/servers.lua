-- Database servers for specs: on loopback, at a free port, with nothing in them. They run as an ordinary user.
--
--   local servers = require "spec.support.servers"
--   local server = servers.redis()      -- or postgres()
--   ... server.port ...
--   server:stop()
--
-- PHUB_SPEC_POSTGRES names a folder with the programs of another PostgreSQL than the system's.
local uv = require "luv"
local os_process = require "spec.support.os_process"
local free_port = require "spec.support.free_ports"

local servers = {}

local USER = "nobody" -- for root: PostgreSQL refuses to run as that
local POSTGRES = "/usr/lib/postgresql"

---@class spec.server
---@field port integer
---@field process table  of spec.support.os_process
---@field folder string  what it writes
local Server = {}
Server.__index = Server

-- Options of os_process for a program that runs as an ordinary user.
local function ordinary(args, outer)
  local within = { table.unpack(outer or {}) }
  if uv.getuid() == 0 then
    table.move({ "setpriv", "--reuid=" .. USER, "--regid=nogroup", "--clear-groups" }, 1, 4, #within + 1, within)
  end
  within = within[1] and within or nil
  -- No sanitizer watches it, and it speaks English.
  return { args = args, within = within, env = { LD_PRELOAD = false, LC_ALL = "C" } }
end

local function run(file, args, within, input)
  local p = os_process.start(file, ordinary(args, within))
  if input then p:write(input) end
  p:close_stdin()
  local result = p:wait(60000)
  assert(result.code == 0, p.errors)
  return p.out
end

local function new(fields)
  fields.folder = run("mktemp", { "-d" }):match "%S+"
  fields.port = free_port(1)[1]
  return setmetatable(fields, Server)
end

--- Ends it, and removes what it has written.
function Server:stop()
  self.process:signal(self.signal)
  self.process:wait(60000)
  run("rm", { "-r", self.folder })
end

---@param more? string[]  further arguments of redis-server
---@return spec.server
function servers.redis(more)
  local self = new { signal = "term" }
  self.process = os_process.start("redis-server", ordinary {
    "--port", tostring(self.port), "--bind", "127.0.0.1", "--save", "", "--dir", self.folder, table.unpack(more or {}),
  })
  self.process:expect("Ready to accept connections", 60000)
  return self
end

local function newest(folder)
  local best
  for name in uv.fs_scandir_next, assert(uv.fs_scandir(folder)) do
    if not best or tonumber(name) > tonumber(best) then best = name end
  end
  return ("%s/%s/bin/"):format(folder, best)
end

---@class spec.postgres : spec.server
---@field database string  what clients connect to
---@field url string  the same as a URL
local Postgres = setmetatable({}, { __index = Server })
Postgres.__index = Postgres

--- Starts the server, also after `halt` or `crash`.
function Postgres:start()
  local args = {
    "-D", self.folder .. "/data", "-p", tostring(self.port), "-c", "listen_addresses=" .. self.host,
    "-c", "unix_socket_directories=", "-c", "fsync=off",
  }
  for name, value in pairs(self.settings) do table.move({ "-c", name .. "=" .. value }, 1, 2, #args + 1, args) end
  self.process = os_process.start(self.bin .. "postgres", ordinary(args, self.within))
  self.process:expect_error("ready to accept [%l -]*connections", 60000)
end

--- Shuts the server down, and keeps its files.
function Postgres:halt()
  self.process:signal(self.signal)
  self.process:wait(60000)
end

--- The processes of the server. The first is the parent of the others.
---@return integer[]
function Postgres:pids()
  local pids = { self.process.pid }
  local children <close> = assert(io.open(("/proc/%d/task/%d/children"):format(pids[1], pids[1])))
  for child in children:read "a":gmatch "%d+" do table.insert(pids, tonumber(child)) end
  return pids
end

--- Sends SIGKILL to all processes of the server.
function Postgres:crash()
  self.process:signal "stop"
  local pids = self:pids()
  for i = 2, #pids do uv.kill(pids[i], "sigkill") end
  self.process:kill()
end

--- Runs SQL as the superuser, and returns the rows as lines with | between the fields.
---@param text string
---@param database? string
---@return string
function Postgres:sql(text, database)
  local target = database and self.database .. " dbname=" .. database or self.database
  local args = { "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", target, "-f", "-" }
  return (run(self.bin .. "psql", args, self.within, text):gsub("\n$", ""))
end

--- Runs SQL in a transaction that stays open until the result is closed.
---@param text string
---@param database? string
---@return table
function Postgres:hold(text, database)
  local args = { "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", self.database .. " dbname=" .. (database or "postgres") }
  local psql = os_process.start(self.bin .. "psql", ordinary(args, self.within))
  psql:write(("begin isolation level repeatable read; %s; select 'held';\n"):format(text))
  psql:expect("^held$", 60000)
  return setmetatable({}, { __close = function()
    psql:close_stdin()
    psql:wait(60000)
  end })
end

--- Commits the statement five times a second, until the result is closed.
function Postgres:repeat_until_closed(text, database)
  local args = { "-XAt", "-d", self.database .. " dbname=" .. database }
  local psql = os_process.start(self.bin .. "psql", ordinary(args, self.within))
  psql:write(text .. " \\watch 0.2\n")
  psql:expect("%S", 60000)
  return setmetatable({}, { __close = function() psql:kill() end })
end

--- Moves the data to a new cluster with pg_upgrade, and starts that on the same port.
function Postgres:upgrade()
  self:halt()
  run("sh", { "-ec", [[
    cd "$1"; mv data old; echo "local all all trust" >>old/pg_hba.conf
    "$0/initdb" -D data -U phub --auth=trust --no-sync --encoding=UTF8 --locale=C
    "$0/pg_upgrade" -N -k -U phub -b "$0" -B "$0" -d old -D data >&2 ]], self.bin, self.folder })
  self:start()
end

--- Writes a file into the server's data directory, which only the server can read.
function Postgres:put(name, bytes)
  run("sh", { "-c", 'umask 077; cat > "$0"', self.folder .. "/data/" .. name }, nil, bytes)
end

--- Creates an empty database, and returns its URL.
---@param name string
---@return string
function Postgres:create(name)
  self:sql("create database " .. name)
  return (self.url:gsub("postgres$", name))
end

--- Starts a copy of the server that follows it by streaming replication. The server's `logins` have to permit that.
---@return spec.postgres
function Postgres:standby()
  local copy = new { signal = self.signal, bin = self.bin, host = self.host, within = self.within,
    settings = self.settings }
  run(self.bin .. "pg_basebackup", { "-d", self.database, "-D", copy.folder .. "/data", "-R", "-N", "-c", "fast" },
    self.within)
  copy.database = ("host=%s port=%d user=phub dbname=postgres"):format(copy.host, copy.port)
  copy.url = ("postgresql://phub@%s:%d/postgres"):format(copy.host, copy.port)
  setmetatable(copy, Postgres):start()
  return copy --[[@as spec.postgres]]
end

---@class spec.postgres.options
---@field host? string  the address to listen on
---@field within? string[]  see os_process.options
---@field settings? table<string, string>
---@field logins? string  lines of pg_hba.conf, before the one that trusts everybody

---@param options? spec.postgres.options
---@return spec.postgres
function servers.postgres(options)
  local o = options or {}
  local bin = os.getenv "PHUB_SPEC_POSTGRES" and os.getenv "PHUB_SPEC_POSTGRES" .. "/" or newest(POSTGRES)
  local self = new { signal = "int", bin = bin, host = o.host or "127.0.0.1", within = o.within,
    settings = o.settings or {} }
  setmetatable(self, Postgres)
  local data = self.folder .. "/data"
  run(self.bin .. "initdb", { "-D", data, "-U", "phub", "--auth=trust", "--no-sync", "--encoding=UTF8", "--locale=C" })
  run("tee", { data .. "/pg_hba.conf" }, nil, (o.logins or "") .. "\nhost all all samenet trust\n")
  self.database = ("host=%s port=%d user=phub dbname=postgres"):format(self.host, self.port)
  self.url = ("postgresql://phub@%s:%d/postgres"):format(self.host, self.port)
  self:start()
  return self --[[@as spec.postgres]]
end

--- PgBouncer in transaction mode, with fewer connections to the server than a cluster has hubs.
---@param postgres spec.postgres
---@param user string
---@param more? string  further lines of pgbouncer.ini
---@param options? string  of its databases, such as a connect_query
---@return spec.server
function servers.pgbouncer(postgres, user, more, options)
  local self = new { signal = "kill" } -- after SIGTERM, newer versions wait for their clients
  local config = self.folder .. "/pgbouncer.ini"
  run("tee", { self.folder .. "/users" }, nil, ('"%s" ""\n'):format(user))
  run("tee", { config }, nil, table.concat({
    "[databases]", ("* = host=%s port=%d %s"):format(postgres.host, postgres.port, options or ""),
    "[pgbouncer]", "listen_addr = 127.0.0.1", "listen_port = " .. self.port, "unix_socket_dir =", "auth_type = trust",
    ("auth_file = %s/users"):format(self.folder), "pool_mode = transaction", "default_pool_size = 2",
    "server_round_robin = 1", more or "", "",
  }, "\n"))
  self.process = os_process.start("/usr/sbin/pgbouncer", ordinary { config })
  self.process:expect_error("process up", 60000)
  return self
end

return servers
