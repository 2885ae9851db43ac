-- Twenty times N sleepers in PostgreSQL go through a crash, a deploy, finds and `phub each`, while clients call.
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local http = require "spec.app.bench.aged.http"
local new_cluster = require "spec.app.bench.aged.cluster"
local new_meter = require "spec.app.bench.meter"
local new_run = require "spec.app.bench.aged.run"

local FIRST = 100000000 -- all names have as many digits, so a copy's packed values keep their lengths
local ORIGINALS, COPIES_AT_ONCE = 10, 20000
local VISIT_MS, REMINDED, LIMIT_MS = 50, 1000, 600000

-- The originals differ in their last digit, and a copy replaces the other digits.
local COPY = [[
  set session_replication_role = replica;
  create function pg_temp.rename(bytes bytea, n int) returns bytea language sql
    as $$ select decode(replace(encode(bytes, 'escape'), '@prefix', n::text), 'escape') $$;
  insert into phub.child (hub, start, due, lingers, meta, id, spec, state)
    select hub, start, due, lingers, meta, pg_temp.rename(id, n), pg_temp.rename(spec, n), pg_temp.rename(state, n)
    from phub.child, @originals;
  insert into phub.record select hub, pg_temp.rename(id, n), digest, key, value from phub.record, @originals;
  insert into phub.fields select hub, version, type, pg_temp.rename(id, n),
    replace(fields::text, 'user@prefix', 'user' || n)::jsonb from phub.fields, @originals ]]
local OF_ORIGINALS = [[generate_series(%d, %d) n
  where hub = (select id from phub.hub where name = 'actors') and id between 'user:%d' and 'user:%d' order by n, id]]

local function fill(cluster, count)
  local server, last_original = cluster.server, FIRST + ORIGINALS - 1
  http.fetch(cluster.entry.port, ("POST /jobs/fill_sleepers/%d/%d"):format(FIRST, last_original))
  eventually(function() return server:sql "select count(*) from phub.child where owner <> 0" == "0" end, LIMIT_MS)
  for first = FIRST + ORIGINALS, FIRST + count - 1, COPIES_AT_ONCE do
    local last = math.min(first + COPIES_AT_ONCE, FIRST + count) - 1
    local originals = OF_ORIGINALS:format(first // ORIGINALS, last // ORIGINALS, FIRST, last_original)
    server:sql((COPY:gsub("@(%l+)", { prefix = FIRST // ORIGINALS, originals = originals })))
  end
end

-- Wakes random sleepers until the result is closed.
local function visit(cluster, count)
  local timer = uv.new_timer()
  timer:start(0, VISIT_MS, function()
    local number = FIRST + math.random(count) - 1
    http.send(cluster.entry.port, ("POST /jobs/renew/%d/%d"):format(number, number), nil, function() end)
  end)
  return setmetatable({}, { __close = function() timer:close() end })
end

local function restart_nodes(run)
  local cluster = run.cluster
  local victim = cluster:named(run.shop.node)
  run:probed_phase("crash", function()
    cluster:stop(victim, "kill")
    cluster:start(victim)
  end)
  run:probed_phase("deploy", function()
    for _, node in ipairs(cluster.nodes) do
      cluster:stop(node, "term")
      cluster:start(node)
    end
  end)
end

local function command_phase(run, name, words, interrupt_at)
  local peak, output
  run:probed_phase(name, function() peak, output = run.cluster:command_until(interrupt_at, table.unpack(words)) end)
  run:row(name .. "_command", "bytes", "... peak memory of the command", peak)
  return output
end

local function find(run, count)
  local last = FIRST + count - 1
  command_phase(run, "index", { "index" })
  assert(command_phase(run, "find", { "find", "user", ("email=user%d@example.com"):format(last) }):find(last))
  assert(tonumber(command_phase(run, "count", { "find", "user", "--count", "--timeout", "600" })) == count)
  command_phase(run, "report", { "find", "user", "--order", "-since", "--limit", "10", "--timeout", "600" })
end

-- Calls cost the same at any size, so each command is killed after a few thousand.
local function each(run, count)
  local file, some_calls = folders.new() .. "/job", "calling: %d%d%d%d"
  command_phase(run, "each", { "each", "user", "--yes", "--file", file, "--call", "remind" }, some_calls)
  assert(folders.read(file):find(("\nactors %d ."):format(count), 1, true), "the list is incomplete")
  command_phase(run, "resume", { "each", "--yes", "--resume", file }, some_calls)
  local calls, most = run.cluster.server:sql [[
    select count(*), max(fields ->> 'reminders') from phub.fields where fields ? 'reminders' ]]:match "(%d+)|(%d*)"
  assert(tonumber(calls) >= 2 * REMINDED and most == "1", "a call was lost or has run twice")
end

return function(b)
  local count = 20 * b.largest
  local meter <close> = new_meter()
  local cluster <close> = new_cluster("postgres", meter, b.seconds)
  local run <close> = new_run(b, "millions", { sleepers = count }, cluster)
  fill(cluster, count)
  local _ <close> = visit(cluster, count)
  run:probed_phase("idle", function() end)
  restart_nodes(run)
  command_phase(run, "status", { "status" })
  find(run, count)
  each(run, count)
  run:row("disk", "bytes", "size of the database", cluster:disk())
  http.fetch(cluster.entry.port, ("POST /jobs/check_sleepers/%d/%d"):format(FIRST + count - 100, FIRST + count - 1))
end
