-- skip: thread valgrind (real nodes and PostgreSQL)
-- What operators see of the sleepers in a real database.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local MS, MIB, SLACK = 60000, 1 << 20, 20000
local SLEEPERS, ROWS = 6000, 12000 -- each more than a page

-- Each state and each row takes 100 bytes.
local FILL = ([[
  insert into phub.child (hub, id, spec, state)
    select id, ('booth:' || n)::bytea, '', repeat('s', 100)::bytea from phub.hub, generate_series(1, %d) n;
  insert into phub.record (hub, id, key, value)
    select id, 'booth:5', '\xc40577'::bytea || int4send(n), repeat('r', 93)::bytea
    from phub.hub, generate_series(1, %d) n]]):format(SLEEPERS, ROWS)

local FAIL_THIRD_PAGE = [[
  local Connection, pages = getmetatable(require "phub.hub.connection".new "actors"), 0
  local run = Connection.run
  function Connection.run(...)
    pages = pages + 1
    if pages ~= 3 then return run(...) end
  end]]

describe("sleepers in PostgreSQL", function()
  local postgres, nodes = nil, {}

  setup(function()
    postgres = servers.postgres()
    local url, c = postgres:create "sizes", cluster.start(2, { hub = false })
    for i = 1, 2 do
      nodes[i] = c[i]
      c[i]:eval_within(MS, [[ require "spec.app.support.tickets".start({ storage = ... },
        { sleep_after = 1000 }) ]], url)
      c[i]:eval(FAIL_THIRD_PAGE)
    end
    c[1]:eval_within(MS, [[ require "spec.app.support.tickets".sell_range("large", 1, 64, { padding = 1 << 15 }) ]])
    eventually(function()
      return postgres:sql("select owner from phub.child where id = 'booth:large'", "sizes") == "0"
    end, MS)
    postgres:sql(FILL, "sizes")
  end)
  teardown(function()
    for _, node in ipairs(nodes) do node:kill() end
    postgres:stop()
    os_process.finish()
    folders.remove()
  end)

  it("count once in the metrics of a cluster, also if a query fails", function()
    local sums
    eventually(function()
      sums = {}
      for _, node in ipairs(nodes) do
        local text = node:eval [[ return require "phub.inspect.prometheus".text() ]]
        for part, bytes in text:gmatch 'phub_hub_stored_bytes{hub="actors",part="(%a+)"} (%d+)' do
          sums[part] = (sums[part] or 0) + tonumber(bytes)
        end
      end
      return sums.rows
    end, MS)
    assert.equal(100 * ROWS, sums.rows)
    assert.near(100 * SLEEPERS, sums.states, SLACK)
    assert.near(2 * MIB, sums.keys, SLACK)
  end)

  it("are named by every node for a full storage", function()
    for _, node in ipairs(nodes) do
      local text = eventually(function()
        return node:eval [[ return require "phub.inspect.stored".describe(require "phub.core".hubs()[1]) ]]
      end, MS)
      assert.equal("its largest children are booth:large (2.0 MiB, mostly replies), booth:5 (1.1 MiB), " ..
        "booth:1 (0.0 MiB)", text)
    end
  end)
end)
