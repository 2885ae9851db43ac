-- The schema of a stored sample with actors.
local core = require "phub.core"
local database_session = require "spec.support.database_session"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

require "phub" -- gives errors their texts

local LOAD = 21

describe("the schema phub", function()
  local server
  setup(function()
    server = servers.postgres()
  end)
  teardown(function()
    server:stop()
    os_process.finish()
  end)

  describe("that 0.7.0 has made", function()
    local function load_bare(url)
      local connection <close> = assert(core.database_connect(url))
      connection:attach "h"
      local session = database_session.open(connection)
      local id = "child" .. session.id
      session:start(id)
      session:fill(id, 0)
      return session:read { LOAD, id, m = 2 }
    end

    before_each(function()
      server:sql "drop schema if exists phub cascade"
      server:sql(folders.read "spec/app/samples/stored-0.7.0/phub.sql")
    end)

    it("gets the read without timers, also while a dump holds its tables", function()
      local _ <close> = server:hold "lock phub.format, phub.child, phub.record, phub.session in access share mode"
      assert.same({ "spec", "state" }, load_bare(server.url))
    end)

    it("refuses a user who may not replace its functions, until the owner connects", function()
      server:sql [[create role guest login; grant usage on schema phub to guest;
        grant all on all tables in schema phub to guest; grant all on all sequences in schema phub to guest]]
      local guest = server.url:gsub("//phub@", "//guest@")
      assert.matches("start one node as their owner", tostring(select(2, core.database_connect(guest))))
      assert(core.database_connect(server.url)):close()
      assert.same({ "spec", "state" }, load_bare(guest))
    end)

    it("admits a connection that can only read, once its functions are replaced", function()
      local settings = " target_session_attrs=any options='-c default_transaction_read_only=on'"
      assert.matches("read%-only", tostring(select(2, core.database_connect(server.database .. settings))))
      assert(core.database_connect(server.url)):close()
      assert(core.database_connect(server.database .. settings)):close()
    end)
  end)
end)
