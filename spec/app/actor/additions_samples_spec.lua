-- What 0.10.0 has added to directories and backups: fields of `state`, renames, null members and runs of `phub each`.
-- The clocks are simulated, so the samples do not expire.
local actor = require "phub.actor"
local command = require "spec.support.simulated_command"
local core = require "phub.core"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local SAMPLES = "spec/app/samples/additions-0.10.0/"
local sample = dofile(SAMPLES .. "init.lua")

local HOUR_MS = 3600 * 1000
local SOON = sample.WRITTEN_AT + HOUR_MS
local NEXT_DAY = sample.WRITTEN_AT + 25 * HOUR_MS

local function open_directory(deploy, time)
  local cluster = testing.cluster { nodes = 0, time = time or SOON, actors = sample.file_of(deploy) }
  local directory = cluster.actors.folder .. "/1"
  assert(core.make_storage_directory(directory))
  for _, name in ipairs { "hub.db", "state-fields" } do
    folders.write(directory .. "/" .. name, folders.read(SAMPLES .. name))
  end
  local has_started, err = pcall(cluster.add, cluster)
  if has_started then return cluster end
  cluster:close()
  error(err, 0)
end

local function open_backup(deploy, time)
  local from = SAMPLES .. "backup.phub"
  return testing.cluster { nodes = 1, time = time or SOON, actors = sample.file_of(deploy), from = from }
end

-- Returns a function that runs `phub` on a host whose clock agrees with the node's.
local function commands_of(cluster)
  local run = command.session(cluster)
  cluster.world:set_time(#cluster + 1, math.floor(cluster.options.time + cluster:now()))
  return function(expected_code, words)
    local code, text = run(cluster[1], words)
    assert.equal(expected_code, code, text)
    return text
  end
end

local function balances(cluster)
  return cluster[1]:run(function() return { actor "customer" "ann":get(), (actor "customer" "bob":get()) } end)
end

local function each_into(path) return { "each", "--file", path, table.unpack(sample.EACH, 2) } end

after_each(folders.remove)

describe("the file state-fields of 0.10.0", function()
  local function with_field(field) return { fields = { "spent", field }, types = sample.RENAMED.types } end

  -- The sample has no wallet, and a type without actors may add any field.
  local function open_with_wallet()
    local cluster, file = open_directory(sample.RENAMED), sample.file_of(sample.RENAMED)
    folders.write(file, folders.read(file) .. 'actor "wallet".open = function(self) self.spent = 1 end')
    cluster:deploy(file)
    cluster[1]:run(function() assert(actor "wallet"(1):open()) end)
    assert.equal(folders.read(SAMPLES .. "state-fields"), folders.read(cluster.actors.folder .. "/1/state-fields"))
    return cluster
  end

  it("refuses a field that only a rolled-back version had", function()
    local cluster <close> = open_with_wallet()
    assert.error_matches(function() cluster:deploy(sample.file_of(with_field "limit")) end,
      "wallet: this code adds limit to state")
  end)

  it("admits a field that an earlier deploy had", function()
    local cluster <close> = open_with_wallet()
    cluster:deploy(sample.file_of(with_field "gift card"))
    assert.same({ 10, 0 }, balances(cluster))
  end)

  it("stops a deploy for the rename that is not accepted", function()
    local cluster <close> = open_directory(sample.RENAMED)
    assert.matches("declares the new type voucher", commands_of(cluster)(1, { "ready", "--wait", "15" }))
  end)

  it("lets the accepted rename pass", function()
    local cluster <close> = open_directory(sample.ROLLED_BACK)
    commands_of(cluster)(0, { "ready", "--wait", "15" })
  end)
end)

for name, open in pairs { directory = open_directory, backup = open_backup } do
  describe(("a %s of 0.10.0"):format(name), function()
    it("has the null members of a state, a row and a timer", function()
      local cluster <close> = open(sample.ROLLED_BACK, NEXT_DAY)
      cluster:sleep(10000)
      local expected = ("[%s]"):format(sample.DOCUMENT:rep(3, ","))
      assert.equal(expected, cluster[1]:run(function() return actor "document"(1):get() end))
    end)

    it("refuses the line of an unfinished phub each", function()
      local cluster <close> = open(sample.ROLLED_BACK)
      local refusal = commands_of(cluster)(1, each_into(folders.new() .. "/job"))
      assert.matches("at 2025%-11%-25.12:00.*unfinished.*%-%-resume /tmp/job.txt", refusal)
      assert.same({ 10, 0 }, balances(cluster))
    end)

    it("admits that line once its key has expired", function()
      local cluster <close> = open(sample.ROLLED_BACK, NEXT_DAY)
      cluster:sleep(10000)
      commands_of(cluster)(0, each_into(folders.new() .. "/job"))
      assert.same({ 20, 10 }, balances(cluster))
    end)
  end)
end

describe("a file of phub each of 0.10.0", function()
  it("resumes without a second effect, and ends the refusal of its line", function()
    local cluster <close> = open_directory(sample.ROLLED_BACK)
    local phub, folder = commands_of(cluster), folders.new()
    local for_moved_storage = folders.read(SAMPLES .. "job.txt"):gsub("\ncluster [^\n]*", "")
    folders.write(folder .. "/job", for_moved_storage)
    phub(0, { "each", "--resume", folder .. "/job", "--yes" })
    assert.same({ 10, 10 }, balances(cluster))
    phub(0, each_into(folder .. "/next"))
    assert.same({ 20, 20 }, balances(cluster))
  end)
end)
