-- The files of an archive, without nodes: differences, the choice of a point, damage and retention.
-- quick: archives
local append = require "phub.backup.archive.append"
local backup_file = require "phub.backup.format.file"
local catalog = require "phub.backup.archive.catalog"
local choose = require "phub.backup.archive.choose"
local core = require "phub.core"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local notices = require "phub.backup.notices"
local retention = require "phub.backup.archive.retention"
local survey = require "phub.backup.archive.survey"
local times = require "phub.backup.archive.times"

describe("an archive", function()
  local warn, dir, complaints = notices.warn, nil, nil

  before_each(function()
    dir, complaints = folders.new(), ""
    function notices.warn(text)
      if not text:find "is a new archive" then complaints = complaints .. text end
    end
  end)
  after_each(function()
    notices.warn = warn
    folders.remove()
  end)

  local function archive() return assert(catalog.read(dir)) end
  local function path(point) return dir .. "/" .. point.name end

  -- `hub` has the records of each child.
  local function add(time, hub, more)
    local addition = more or {}
    addition.archive, addition.workspace = addition.archive or archive(), folders.new()
    addition.summary = { hub = "h", time = time, cluster = addition.cluster or 1, children = 0, states = 0,
      ruined = { addition.ruined }, gaps = addition.ruined and { { kind = "ruined", id = addition.ruined } } }
    local writer = assert(backup_file.create(addition.workspace .. "/backup", "h", 0))
    for id, records in pairs(hub) do
      writer:write(backup_file.ENTRY:pack("C", 0, id, "spec", ""))
      for key, value in pairs(records) do writer:write(backup_file.ENTRY:pack("R", 0, id, key, value)) end
    end
    assert(writer:finish(0, 0))
    return append(addition)
  end

  local function add_all(list, keep_ms)
    local points = {}
    for i, time in ipairs(list) do points[i] = add(time, { a = { t = tostring(time) } }, { keep_ms = keep_ms }) end
    return points
  end

  local function restore(time, timeline)
    local point, objection = choose(archive(), time, timeline)
    if not point then return objection end
    local sorter <close>, hub = core.entries_sorter(), {}
    local found, problem = archive():scan_chain(point, function(entries) sorter:add(entries) end)
    if not found then return problem end
    for entries in sorter.read, sorter do
      local batch = {}
      backup_file.visit(entries, function(kind, id, a, b)
        if kind == "C" then batch[id] = {} else batch[id][a] = b end
        hub[id] = batch[id]
      end)
    end
    return hub
  end

  local function problems()
    return table.concat(assert(survey(dir, function(it, point) return it:scan(point, function() end) end)).problems)
  end

  it("restores each point of a random history", function()
    math.randomseed((require "spec.support.seed"))
    local hubs = {}
    for time = 1, 20 do
      hubs[time] = { large = time % 9 == 0 and { k = ("x"):rep(1024):rep(2500) } or nil }
      for _ = 1, math.random(0, 60) do
        local records = {}
        for _ = 1, math.random(0, 40) do records[("\0"):rep(math.random(0, 40))] = ("v"):rep(math.random(0, 2)) end
        hubs[time]["m" .. math.random(50)] = records
      end
      assert(add(time, hubs[time]))
    end
    for time, hub in ipairs(hubs) do assert.same(hub, restore(time)) end
    assert.equal("", problems() .. complaints)
  end)

  it("stores only the records that have changed", function()
    local records = {}
    for i = 1, 5000 do records["k" .. i] = "value" end
    local base = add(1, { a = records })
    records.k1, records.k2 = nil, "other"
    assert.is_true(#folders.read(path(add(2, { a = records }))) < #folders.read(path(base)) / 100)
  end)

  it("does not repeat the keys of deleted records, which may have been erased", function()
    add(1, { a = { quince = "", walnut = "" }, b = { quince = "" } })
    assert.is_nil(folders.read(path(add(2, { a = { walnut = "" } }))):find "quince")
    assert.same({ a = { walnut = "" } }, restore(2))
  end)

  for fault, spoil in pairs {
    missing = os.remove,
    cut = function(file) folders.write(file, folders.read(file):sub(1, -9)) end,
    empty = function(file) folders.write(file, "") end,
    damaged = function(file) folders.patch(file, #folders.read(file) - 125, "???") end,
    replaced = function(file, other) folders.write(file, folders.read(other)) end,
  } do
    it(("names a file that is %s, substitutes no point, and goes on with a base"):format(fault), function()
      local points = add_all { 10, 20, 30, 40 }
      spoil(path(points[3]), path(points[2]))
      for _, time in ipairs { 30, 35, 40 } do assert.matches(points[3].name, restore(time), 1, true) end
      assert.matches(points[3].name, problems(), 1, true)
      assert.equal("20", restore(29).a.t)
      assert.is_true(add_all { 50 }[1].is_base)
      assert.matches(points[3].name, complaints, 1, true)
      assert.equal("50", restore().a.t)
    end)
  end

  it("notices a cut file without reading its entries", function()
    local file = path(add_all { 10 }[1])
    local bytes = folders.read(file)
    assert.equal("h", backup_file.skim(file).hub)
    for length = 0, #bytes - 1 do
      folders.write(file, bytes:sub(1, length))
      assert.matches("cut off", select(2, backup_file.skim(file)))
    end
  end)

  it("names a newer point that rclone or rsync has half copied", function()
    local points = add_all { 10, 20 }
    folders.write(path(points[2]) .. ".old.partial", "")
    assert.equal("", problems() .. complaints)
    os.remove(path(points[2]) .. ".old.partial")
    os.remove(path(points[2]))
    for _, name in ipairs { points[2].name .. ".1f2e.partial", points[2].name:gsub("/", "/.") .. ".Xy12ab" } do
      folders.write(dir .. "/" .. name, "")
      assert.equal("", problems())
      assert.matches(name, complaints, 1, true)
      complaints = ""
      local _ <close> = assert(require "phub.backup.client.source".read(dir, {}))
      assert.matches(name, complaints, 1, true)
      os.remove(dir .. "/" .. name)
    end
  end)

  it("keeps a ruined child, also in a new base, until it is really deleted", function()
    add(10, { a = { k = "old" }, b = {} })
    add(20, { a = { k = "new" }, b = {} })
    add(30, {}, { ruined = "a" })
    local base = add(40, {}, { ruined = "a", keep_ms = 1 })
    add(50, {})
    assert.is_true(base.is_base)
    assert.same({ { kind = "stale", id = "a" } }, backup_file.read(path(base)).gaps)
    assert.same({ { a = { k = "new" } }, { a = { k = "new" } }, {} }, { restore(30), restore(40), restore(50) })
    assert.is_nil(retention.first_kept(archive(), 100, 1))
  end)

  it("refuses another cluster until it begins a timeline", function()
    add_all { 10 }
    assert.matches("new%-timeline", select(2, add(20, {}, { cluster = 2 })).message)
    assert.equal(2, add(20, {}, { cluster = 2, starts_timeline = true }).timeline)
    assert.same({ {}, "10", "10" }, { restore(), restore(19, 1).a.t, restore(nil, 1).a.t })
    assert.matches("between two timelines", restore(19))
    assert.same({ "10", {}, {} }, { restore(10).a.t, restore(20), restore(21) })
  end)

  it("refuses a time well in the future, unless a point has exactly that time", function()
    local now = core.wall()
    local later = now + 7200000
    add_all { 10, later }
    assert.same({ "10", tostring(later) }, { restore(now + 60000).a.t, restore(later).a.t })
    for _, time in ipairs { later - 1, later + 1 } do assert.matches("in the future", restore(time)) end
  end)

  it("says how far the point is from the wanted time", function()
    add_all { 10 }
    local _ <close> = assert(require "phub.backup.client.source".read(dir, { time = 74 * 3600000 + 5000 }))
    assert.matches("3 days 2 hours before the wanted time", complaints)
  end)

  it("never takes an older point for the newest, where a new archive was copied into an old one", function()
    for count = 1, 6 do
      dir = folders.new()
      add_all({ 10, 20, 30, 40 }, 1)
      add(50, {}, { first_kept = 4 })
      retention.delete_before(archive(), 4)
      local bucket = dir
      dir = folders.new()
      for i = 1, count do
        local point = add_all { 100 + 10 * i }[1]
        folders.write(bucket .. "/" .. point.name, folders.read(path(point)))
      end
      dir = bucket
      local newest = 100 + 10 * count
      for _, result in ipairs { restore(), restore(newest + 1) } do
        if count > 5 then assert.equal(tostring(newest), result.a.t) else assert.matches("two archivers", result) end
      end
      assert.same({ "40", tostring(newest) }, { restore(40).a.t, restore(newest).a.t })
      assert.matches("forks", problems())
    end
  end)

  it("needs an exact time where a clock was set back, or where it forks", function()
    add_all { 10, 50, 30 }
    assert.matches("a clock was set back", restore(55))
    assert.same({ "10", "50", "30" }, { restore(20).a.t, restore(50).a.t, restore().a.t })
    assert.equal("", problems())
    local copy = archive()
    add_all { 60 }
    add(70, {}, { archive = copy })
    assert.matches("two archivers", restore())
    assert.matches("forks", problems())
    assert.same({ "60", {} }, { restore(60).a.t, restore(70) })
  end)

  it("is verified with ranges that reach its earliest and latest point, whatever their numbers", function()
    add_all { 20, 10, 50, 30 }
    local _, printed = os_process.sh(("%s lua/bin/phub verify %s --json"):format(require "luv".exepath(), dir), 60000)
    local range = require "phub.json".decode(printed:match "%b{}").ranges[1]
    assert.same({ times.utc(10), times.utc(50), 4 }, { range.from, range.to, range.points })
  end)

  it("expires whole chains before an intact base, and is intact after each deletion", function()
    local points = add_all({ 10, 20, 30, 40, 50, 60, 70, 80 }, 30)
    assert.is_nil(retention.first_kept(archive(), 69, 30))
    assert.equal(4, retention.first_kept(archive(), 99, 30))
    assert.equal(7, retention.first_kept(archive(), 100, 30))
    add(90, {}, { first_kept = 4 })
    os.remove(path(points[3]))
    assert.equal("", problems())
    folders.write(path(points[7]), "")
    assert.equal(4, retention.first_kept(archive(), 100, 30))
    retention.delete_before(archive(), 4)
    assert.matches("no point so early", restore(39))
    assert.equal("40", restore(40).a.t)
  end)

  it("misses its first chain if that has not expired", function()
    local points = add_all({ 10, 20 }, 1)
    os.remove(path(points[1]))
    assert.matches(points[1].name, problems(), 1, true)
    add_all({ 30 }, 20)
    assert.matches(points[1].name, problems(), 1, true)
    add_all({ 40 }, 20)
    assert.equal("", problems())
  end)

  it("names a missing file among the expired ones that a copy has kept", function()
    local points = add_all({ 10, 20, 30 }, 20)
    add(50, {}, { first_kept = 3 })
    os.remove(path(points[1]))
    assert.equal("", problems())
    assert.matches(points[1].name, complaints, 1, true)
  end)

  it("misses a file although another timeline has its number", function()
    add_all { 10 }
    local copy = archive()
    local points = add_all { 20, 30 }
    add(25, {}, { archive = copy, cluster = 2, starts_timeline = true })
    os.remove(path(points[1]))
    assert.matches(points[1].name, restore(22, 1), 1, true)
    assert.matches(points[1].name, restore(22), 1, true)
    assert.same({ "10", {} }, { restore(19, 1).a.t, restore(nil, 2) })
  end)

  it("lets a jump of the clock expire nothing for a day", function()
    local DAY = 86400000
    add_all({ DAY, 2 * DAY, 3 * DAY, 4 * DAY }, 1)
    assert.equal(3, retention.first_kept(archive(), 5 * DAY, 2 * DAY))
    assert.equal(2, retention.first_kept(archive(), 400 * DAY, 2 * DAY))
    assert.matches("jumped", complaints)
    add_all { 400 * DAY }
    assert.equal(2, retention.first_kept(archive(), 401 * DAY - 1, 2 * DAY))
    assert.equal(4, retention.first_kept(archive(), 401 * DAY, 2 * DAY))
  end)
end)

describe("the times of an archive", function()
  after_each(folders.remove)

  local function check_in(zone, cases)
    local script, words = folders.new() .. "/times.lua", {}
    folders.write(script, [[
      local times = require "phub.backup.archive.times"
      for _, text in ipairs(arg) do
        local time, problem = times.parse(text, times.join(2026, 10, 26, 15, 0, 0, 0))
        print(problem or times.label(time))
      end]])
    for i, case in ipairs(cases) do words[i] = ("%q"):format(case[1]) end
    local _, lines = os_process.sh(("TZ=%s %s %s %s"):format(zone, require "luv".exepath(), script,
      table.concat(words, " ")), 60000)
    local next_line = lines:gmatch "[^\n]+"
    for _, case in ipairs(cases) do assert.matches(case[2], next_line(), 1, true) end
  end

  it("are read in the local zone, unless they are ambiguous", function()
    check_in("Europe/Berlin", {
      { "2pm", "2026-10-26T14:00:00.000+01:00" },
      { "2026-10-20 12 am", "2026-10-20T00:00:00.000+02:00" },
      { "Yesterday at 2:04 p.m.", "2026-10-25T14:04:00.000+01:00" },
      { "14:04 UTC yesterday", "2026-10-25T15:04:00.000+01:00" },
      { "2026/10/20 14:04", "2026-10-20T14:04:00.000+02:00" },
      { "14:04", "2026-10-26T14:04:00.000+01:00" },
      { "2:04:30 PM", "2026-10-26T14:04:30.000+01:00" },
      { "yesterday 1:00", "2026-10-25T01:00:00.000+02:00" },
      { "2026-10-25 02:30 CEST", "2026-10-25T02:30:00.000+02:00" },
      { "2026-07-01T10:00:00.123999Z", "2026-07-01T12:00:00.123+02:00" },
      { "2026-01-01 10:00:08-0330", "2026-01-01T14:30:08.000+01:00" },
      { "1h 30 minutes ago", "2026-10-26T14:30:00.000+01:00" },
      { "2026-10-25 02:30", "ambiguous" }, { "2026-03-29 02:30", "does not exist" }, { "16:01", "future" },
      { "2026-02-30 10:00", "expected" }, { "24:00", "expected" }, { "2026-01-01", "expected" },
      { "14:04 EST", "not the local zone" }, { "10m", "expected" }, { "14:045", "expected" },
    })
  end)

  it("are read as date, journalctl and the names of files have them", function()
    local cases = { { "Dec 31 23:00:00", "2025-12-31T23:00" }, { "Oct 27 10:00:00", "2026-10-27T10:00" },
      { "Mon 14:04", "expected" }, { "Mon 2 pm", "expected" }, { "Feb 30 14:04:00", "expected" } }
    for _, text in ipairs {
      "Mon Mar  2 14:04:05 CET 2026", "Mon Mar  2 01:04:05 PM UTC 2026", "Mon 02 Mar 2026 02:04:05 PM CET",
      "Mon  2 Mar 13:04:05 GMT 2026", "Mon Mar  2 16:04:05 +03 2026", "Mon, 02 Mar 2026 14:04:05 +0100",
      "Mon Mar  2 14:04:05 2026", "Mar 02 14:04:05", "Mar 02 14:04:05.000999", "Mon 2026-03-02 14:04:05 CET",
      "2026-03-02T14:04:05+0100", "@1772456645", "1772456645.000123", "20260302T130405.000Z", "20260302T130405Z",
      "1/0000000007-20260302T130405.000Z-00c1f3a27be04d15.diff",
    } do
      table.insert(cases, { text, "2026-03-02T14:04:05.000+01:00" })
    end
    check_in("Europe/Berlin", cases)
  end)

  it("have two readings where an m may mean months", function()
    assert.same({ "6min", "180d" }, { times.readings "6m" })
    assert.same({ "1y6min2d", "1y180d2d" }, { times.readings "1y6m2d" })
    for _, text in ipairs { "6min", "500ms", "1h30m", "1day30m", "5m30s" } do assert.is_nil(times.readings(text)) end
  end)

  it("are not read as UTC if TZ names an unknown zone", function()
    check_in("Europe/Berln", { { "14:04", "TZ=Europe/Berln" }, { "14:04Z", "T14:04" }, { "1h ago", "T14:00" } })
    check_in("Europe/London", { { "14:04", "T14:04:00.000Z" } })
    check_in("CET-1", { { "14:04", "T14:04:00.000+01:00" } })
  end)

  it("are durations only with a clear unit", function()
    assert.same({ 500, 5400000 }, { times.duration "500ms", times.duration "1.5h" })
    for _, text in ipairs { "", "30", "0s", "-1m", "6M", "1mo", "9999999999999999d" } do
      assert.is_nil(times.duration(text), text)
    end
  end)
end)
