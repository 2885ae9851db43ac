-- skip: thread valgrind (real nodes and PostgreSQL)
-- What 0.10.0 has added to the schema of actors. The sample is over a year old, so its timers are due.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local json = require "dkjson"
local servers = require "spec.support.servers"

local SAMPLES = "spec/app/samples/additions-0.10.0/"
local sample = dofile(SAMPLES .. "init.lua")

describe("a schema of 0.10.0", function()
  local postgres, node

  local function serve(deploy) node = gateway.serve(sample.file_of(deploy), { storage = postgres.url }) end

  local function phub(...)
    local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } })
    return process:wait(gateway.MS).code, process.out, process.errors
  end

  local function get(id)
    local code, out, errors = phub("call", "--json", id, "get")
    assert.equal(0, code, errors)
    return (json.decode(out))
  end

  local function await(code, ...)
    local words = { ... }
    eventually(function()
      local found, out, errors = phub(table.unpack(words))
      return found == code, out .. errors
    end, gateway.MS)
  end

  setup(function()
    postgres = servers.postgres()
    postgres:sql(folders.read(SAMPLES .. "phub.sql"))
  end)

  teardown(function()
    postgres:stop()
    gateway.finish()
  end)

  after_each(function()
    if not node then return end
    node.process:signal "term"
    node.process:wait(gateway.MS)
    node = nil
  end)

  it("refuses a field that only a rolled-back version had", function()
    local file, RECORD = sample.file_of(sample.RENAMED), "select count(*) from phub.state_field"
    local lines = postgres:sql(RECORD)
    folders.write(file, folders.read(file) .. 'actor "wallet".open = function(self) self.spent = 1 end')
    node = gateway.serve(file, { storage = postgres.url })
    await(0, "call", "wallet:1", "open") -- a type without actors may add any field
    node.process:signal "term"
    node.process:wait(gateway.MS)
    node = nil
    assert.equal(lines, postgres:sql(RECORD))
    local added = { fields = { "spent", "gift card", "limit" }, types = sample.RENAMED.types }
    assert.error_matches(function() serve(added) end, "wallet: this code adds limit to state")
  end)

  it("stops a deploy for the rename that is not accepted", function()
    serve(sample.RENAMED)
    eventually(function()
      local code, out, errors = phub "ready"
      return code == 1 and (out .. errors):find "declares the new type voucher", out .. errors
    end, gateway.MS)
  end)

  it("has the null members of a state, a row and a timer", function()
    serve(sample.ROLLED_BACK)
    local expected = ("[%s]"):format(sample.DOCUMENT:rep(3, ","))
    eventually(function() return assert.equal(expected, get "document:1") end, gateway.MS)
  end)

  it("admits the line of an unfinished phub each, whose key has expired", function()
    serve(sample.ROLLED_BACK)
    await(0, "each", "--file", folders.new() .. "/job", table.unpack(sample.EACH, 2))
    assert.same({ 20, 10 }, { get "customer:ann", get "customer:bob" })
  end)
end)
