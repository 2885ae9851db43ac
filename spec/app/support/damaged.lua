-- A cluster of actors with rows, on directories that a test damages. PHUB_REAL=1 makes its nodes OS processes.
local actor = require "phub.actor"
local phub = require "phub"
local testing = require "phub.testing"
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local operated = require "spec.support.operated"
local os_process = require "spec.support.os_process"

local IS_REAL = os.getenv "PHUB_REAL" ~= nil
local FILES = { "hub.db", "hub.db-wal", "lock" }
local LOOSE_MARK = ("\0"):rep(8)
local BINARIES = { [0xc4] = ">s1", [0xc5] = ">s2", [0xc6] = ">s4" } -- of MessagePack

local damaged = { BOOKS = 12, PAGE = 1024 }
damaged.__index = damaged

local function serve(root, size)
  local number = tonumber(phub.node.self():match "%d+")
  if number > size then return end
  -- Odd books never sleep, and every third one has a state that is too large for its head.
  for name, sleep_after in pairs { even = 1000, odd = 1000000000 } do
    local Book = actor(name, { state = { n = 0, notes = "" }, rows = { lines = {} }, sleep_after = sleep_after,
      reads = { "count" } })
    function Book.count() return #actor.rows "lines":list { first = 1000 } end
    -- Returns the result of the call of an even book, or the code of its error.
    function Book.ask(_, book, method, casts_first)
      local other = actor "even"(book)
      if casts_first then actor "even"(book, { cast = true }):add(tonumber(book), 1) end
      local ok, result, err = pcall(other[method], other, tonumber(book), 1)
      if not ok then return result.code end
      return result or err.code
    end
    function Book:add_slowly(...)
      actor.step("wait", function() phub.process.sleep(3000) end)
      return Book.add(self, ...)
    end
    function Book:add(book, count)
      for line = self.n + 1, self.n + count do
        actor.rows "lines":append(("<%d:%d>"):format(book, line) .. ("x"):rep(100))
      end
      self.n = self.n + count
      self.notes = ("n"):rep(book % 3 == 0 and 1500 or 0)
      return #actor.rows "lines":list { first = 1000 } == self.n and self.n or -1
    end
  end
  actor.start { cluster_size = size, storage = root .. "/" .. number }
end

--- The node after the last member runs no hub, and takes the backups.
function damaged.cluster(size, seed)
  local root = folders.new()
  local cluster = testing.cluster { nodes = size, seed = seed, real = IS_REAL, timeout = 200000,
    setup = function() serve(root, size) end }
  local self = setmetatable({ cluster = cluster, root = root, size = size, least = {}, most = {} }, damaged)
  self:add_to_all(1, 20)
  cluster:sleep(2000)
  return self
end

function damaged:__close(err) getmetatable(self.cluster).__close(self.cluster, err) end

function damaged:path(node, name) return ("%s/%d/%s"):format(self.root, node, name or "hub.db") end

--- Adds lines to the books, all at once. Returns the totals of those that have answered.
function damaged:call(node, books, count)
  return self.cluster[node]:run(function()
    local totals, left = {}, #books
    for _, book in ipairs(books) do
      phub.process.spawn(function()
        totals[book] = actor(book % 2 == 0 and "even" or "odd")(tostring(book)):add(book, count)
        phub.process.undisturbed(function() left = left - 1 end)
      end)
    end
    while left > 0 do phub.process.sleep(5) end
    return totals
  end)
end

--- The same, and asserts that each answer includes all acknowledged lines. Returns the books that have not answered.
function damaged:add(node, books, count)
  local totals, silent = self:call(node, books, count), {}
  for _, book in ipairs(books) do
    local total, least = totals[book], (self.least[book] or 0) + count
    self.most[book] = (self.most[book] or 0) + count
    if total then
      assert(least <= total and total <= self.most[book], ("book %d has %d lines, not %d"):format(book, total, least))
      self.least[book] = total
    else
      table.insert(silent, book)
    end
  end
  return silent
end

function damaged.all_books()
  local books = {}
  for book = 1, damaged.BOOKS do books[book] = book end
  return books
end

function damaged:add_to_all(node, count)
  local books = damaged.all_books()
  for _ = 1, 5 do books = self:add(node, books, count) end
  assert(not books[1], "no answer from the books " .. table.concat(books, ", "))
end

--- A simulated node closes its database even when it is killed, so its files are put back as they were.
function damaged:crash(node)
  local contents = {}
  for _, name in ipairs(IS_REAL and {} or FILES) do contents[name] = folders.read(self:path(node, name)) end
  self.cluster[node]:kill()
  for name, bytes in pairs(contents) do folders.write(self:path(node, name), bytes) end
end

function damaged.overwrite(path, offset, bytes)
  local file <close> = assert(io.open(path, "r+b"))
  assert(file:seek("set", offset))
  assert(file:write(bytes))
end

function damaged.truncate(path, size)
  local fd = assert(uv.fs_open(path, "r+", 0))
  assert(uv.fs_ftruncate(fd, size))
  assert(uv.fs_close(fd))
end

function damaged.query(path, statement)
  local result, out = os_process.sh(("LD_PRELOAD= sqlite3 -cmd '.timeout 20000' %s %q"):format(path, statement))
  assert(result.code == 0, statement)
  return out
end

function damaged:sql(node, statement) return damaged.query(self:path(node), statement) end

--- Empties the write-ahead log of a running node. Returns the offset of the table's leaf that `clause` selects.
function damaged.leaf(path, table_name, clause)
  -- During the node's own checkpoint, SQLite reports "busy" in the first column at once, despite the timeout.
  eventually(function() return damaged.query(path, "PRAGMA wal_checkpoint(TRUNCATE)"):find "^0|" end, 60000)
  local query = "SELECT pgoffset FROM dbstat WHERE name = '%s' AND pagetype = 'leaf' %s"
  return tonumber(damaged.query(path, query:format(table_name, clause)))
end

function damaged:status(node)
  return self.cluster[node]:run(function() return require "phub.core".hub_verification "actors" end)
end

function damaged:verify(node)
  self.cluster[node]:run(function() require "phub.core".hub_verify "actors" end)
  self:await_pass(node)
end

function damaged:await_pass(node)
  local deadline = self.cluster:now() + 60000
  while self:status(node).running do
    assert(self.cluster:now() < deadline, "the verification does not end")
    self.cluster:sleep(100)
  end
end

function damaged:await_repair() return operated.await_success(self.cluster[1]) end

--- Takes a backup through a node, and asserts that it has all acknowledged lines. False: the backup has failed, or has
--- gaps, which are the second result.
function damaged:back_up(node)
  self.operator = self.operator or self.cluster:add()
  local name, workspace = self.cluster[node].name, folders.new()
  local entries, gaps = self.operator:run(function()
    local link, writer = {}, {}
    function link.ask(_, question, _, each) return require "phub.peer.ask".node(name, question, 10000, each) end
    function writer.write(_, part) return rawset(writer, #writer + 1, part) and true end
    require "phub.backup.client.session".progress = function() return function() end end
    phub.node.connect(name)
    local remote <close> = require "phub.backup.client.session".open(link, "actors")
    local are_open = remote and remote:ask("snapshot", remote.id, remote.plan, nil, remote.plan.unflushed)
    local copies <close> = are_open and require "phub.backup.client.snapshots"(remote)
    local summary = copies and not copies:download(workspace .. "/") and copies:export(writer)
    if summary then return table.concat(writer), summary.gaps end
  end)
  if not entries then return false end
  local has, is_excused = {}, {}
  for _, gap in ipairs(gaps or {}) do
    if gap.id then is_excused[tonumber(gap.id:match "%d+")] = true end
  end
  for line in entries:gmatch "<(%d+:%d+)>" do has[line] = true end
  for book, least in pairs(self.least) do
    for line = 1, is_excused[book] and 0 or least do
      assert(has[book .. ":" .. line], ("the backup lacks line %d:%d"):format(book, line))
    end
  end
  return gaps == nil, gaps
end

-- Iterates over the names and values of a bundle, up to any damage.
local function entries_of(hex)
  local bundle = hex:gsub("..", function(byte) return string.char(tonumber(byte, 16)) end)
  local at = 1
  local function read_binary()
    local is_read, bytes, after = pcall(string.unpack, BINARIES[bundle:byte(at)], bundle, at + 1)
    if not is_read then return nil end
    at = after
    return bytes
  end
  return function()
    local name = read_binary()
    return name, read_binary() or ""
  end
end

-- The values of a directory's keyed records, without the loose ones: a cache is no copy.
local function records_of_copies(world, node)
  local bundles = world:sql(node, "SELECT hex(bundle) FROM children UNION ALL SELECT hex(bundle) FROM parts")
  local by_seed, is_loose = {}, {}
  for bundle in bundles:gmatch "%x+" do
    for name, value in entries_of(bundle) do
      local seed, hash = name:match "^k(........)(........)$"
      if seed then by_seed[seed] = (by_seed[seed] or "") .. value end
      if hash == LOOSE_MARK then is_loose[seed] = true end
    end
  end
  local values = {}
  for seed, joined in pairs(by_seed) do
    if not is_loose[seed] then table.insert(values, joined) end
  end
  return table.concat(values)
end

--- How many directories have a copy with all lines of each book, as far as SQLite's own tool can read them.
function damaged:count_copies()
  local copies = {}
  for node = 1, self.size do
    local lines = {}
    for digits in records_of_copies(self, node):gmatch "<(%d+):%d+>xx" do
      local book = tonumber(digits)
      lines[book] = (lines[book] or 0) + 1
    end
    for book, least in pairs(self.least) do copies[book] = (copies[book] or 0) + (lines[book] == least and 1 or 0) end
  end
  return copies
end

function damaged:has_reported_loss()
  local log = self.cluster:log()
  return (log:find "may have lost acknowledged" or log:find "writes of any child may be lost") ~= nil
end

return damaged
