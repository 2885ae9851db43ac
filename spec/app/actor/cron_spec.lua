-- Cron expressions, and their due times in time zones.
local cron = require "phub.app.cron"

-- The ms since 1970 of a time in UTC, as in "2026-03-29 01:00".
local function utc(text)
  local year, month, day, hour, minute = text:match "(%d+)-(%d+)-(%d+) (%d+):(%d+)"
  year, month = year - (tonumber(month) < 3 and 1 or 0), (month + 9) % 12
  local days = 365 * year + year // 4 - year // 100 + year // 400 + (153 * month + 2) // 5 + day - 719469
  return ((days * 24 + hour) * 60 + minute) * 60000
end

local function check(expression, zone, from, wanted)
  local schedule, time, got = assert(cron.new(expression, zone)), utc(from), {}
  for i = 1, #wanted do
    time = cron.next(schedule, time)
    got[i] = os.date("!%Y-%m-%d %H:%M", time // 1000)
  end
  assert.same(wanted, got)
end

local function quotes() return true end

describe("the old name of a zone", function()
  it("needs no file, only a link in tzdata.zi", function()
    local folders, uv = require "spec.support.folders", require "luv"
    local folder = folders.new()
    finally(function()
      uv.os_unsetenv "TZDIR"
      folders.remove()
    end)
    folders.write(folder .. "/New", folders.read "/usr/share/zoneinfo/Asia/Kolkata")
    folders.write(folder .. "/tzdata.zi", "Z New 5:30 - IST\nL Old Older\nL New Old\nL Loop Loop\nL Gone Lost\n" ..
      "Z MET 1 c ME%sT\nL New Europe/Brussels\n")
    uv.os_setenv("TZDIR", folder)
    for _, name in ipairs { "Old", "Older", "MET" } do
      check("0 8 * * *", name, "2026-01-01 00:00", { "2026-01-01 02:30" })
    end
    for _, name in ipairs { "Ol", "Loop", "Lost" } do
      assert.matches(('has no zone "%s"'):format(name), (select(2, cron.new("0 8 * * *", name, quotes))))
    end
  end)
end)

describe("a cron expression", function()
  it("has lists, ranges, steps, names and nicknames", function()
    check("5,50-59/9 */12 * * *", "UTC", "2026-01-01 00:05",
      { "2026-01-01 00:50", "2026-01-01 00:59", "2026-01-01 12:05" })
    check(" 0\t9 * FEB sat-Sun\n", "UTC", "2026-01-01 00:00", { "2026-02-01 09:00", "2026-02-07 09:00" })
    check("0 0 * * 7", "UTC", "2026-01-01 00:00", { "2026-01-04 00:00", "2026-01-11 00:00" })
    check("@Monthly", "UTC", "2026-12-01 00:00", { "2027-01-01 00:00" })
    check("0 0 29 2 *", "UTC", "2096-03-01 00:00", { "2104-02-29 00:00" })
  end)

  it("matches either day field, unless one of them begins with a star", function()
    check("0 0 13 * fri", "UTC", "2026-01-08 00:00", { "2026-01-09 00:00", "2026-01-13 00:00", "2026-01-16 00:00" })
    check("0 0 */2 * fri", "UTC", "2026-01-08 00:00", { "2026-01-09 00:00", "2026-01-23 00:00" })
  end)

  it("runs a skipped time right after the change, and a repeated time once", function()
    check("30 2 * * *", "Europe/Berlin", "2026-03-28 00:00",
      { "2026-03-28 01:30", "2026-03-29 01:00", "2026-03-30 00:30" })
    check("0,30 2,3 * * *", "Europe/Berlin", "2026-03-29 00:00", { "2026-03-29 01:00", "2026-03-29 01:30" })
    check("30 2 * * *", "Europe/Berlin", "2026-10-24 12:00", { "2026-10-25 00:30", "2026-10-26 01:30" })
    check("30 2 * * *", "Europe/Berlin", "2026-10-25 01:10", { "2026-10-26 01:30" })
    check("0,30 0-23 * * *", "Europe/Berlin", "2026-10-25 00:10", { "2026-10-25 00:30", "2026-10-25 02:00" })
    check("30 2 * * *", "America/New_York", "2070-03-08 12:00", { "2070-03-09 07:00", "2070-03-10 06:30" })
  end)

  it("runs in the repeated hour too if its minute or hour begins with a star", function()
    check("*/30 2 * * *", "Europe/Berlin", "2026-10-24 12:00",
      { "2026-10-25 00:00", "2026-10-25 00:30", "2026-10-25 01:00", "2026-10-25 01:30", "2026-10-26 01:00" })
    check("@hourly", "America/New_York", "2026-11-01 04:30",
      { "2026-11-01 05:00", "2026-11-01 06:00", "2026-11-01 07:00" })
    check("45 * * * *", "Australia/Lord_Howe", "2026-04-04 14:00",
      { "2026-04-04 14:45", "2026-04-04 15:15", "2026-04-04 16:15" })
    check("30 * 4 4 *", "America/Santiago", "2026-04-05 02:00",
      { "2026-04-05 02:30", "2026-04-05 03:30", "2027-04-04 04:30" })
  end)

  it("follows a change of half an hour, one at midnight, and one of a whole day", function()
    check("15 2 * * *", "Australia/Lord_Howe", "2026-10-03 00:00", { "2026-10-03 15:30", "2026-10-04 15:15" })
    check("45 1 * * *", "Australia/Lord_Howe", "2026-04-04 00:00", { "2026-04-04 14:45", "2026-04-05 15:15" })
    check("0 0 * * *", "America/Santiago", "2024-09-07 12:00", { "2024-09-08 04:00", "2024-09-09 03:00" })
    check("0 12 * * *", "Pacific/Apia", "2011-12-29 23:00", { "2011-12-30 10:00", "2011-12-30 22:00" })
  end)

  it("is quoted in a problem only on request", function()
    for _, case in ipairs {
      { "sesame * * * *", "UTC", "sesame" }, { "*/sesame * * * *", "UTC", "sesame" }, { "47-11 * * * *", "UTC", "47" },
      { "47/11 * * * *", "UTC", "47" }, { "* * * * *", "Sesame", "Sesame" }, { "* * * * *", "open sesame", "sesame" },
    } do
      assert.not_matches(case[3], (select(2, cron.new(case[1], case[2]))))
      assert.matches(case[3], (select(2, cron.new(case[1], case[2], quotes))))
    end
  end)

  it("is refused with the name of its wrong field", function()
    for expression, problem in pairs {
      [""] = "five fields", ["* * * * * *"] = "five fields", ["@reboot"] = "five fields", [("1,"):rep(999)] = "up to",
      ["60 * * * *"] = "minute", ["1,,2 * * * *"] = "minute", ["*/0 * * * *"] = "minute", ["*/90 * * * *"] = "minute",
      ["5/15 * * * *"] = "minute: a step needs a range", ["* 24 * * *"] = "hour", ["* 22-2 * * *"] = "hour: the range",
      ["* * 0 * *"] = "day of month", ["* * L * *"] = "day of month", ["0 0 30 2 *"] = "day of month",
      ["* * * 13 *"] = "month", ["* * * * monday"] = "day of week", ["* * * * 99999999999999999999"] = "day of week",
    } do
      assert.matches("^cron: " .. problem, (select(2, cron.new(expression, "UTC"))))
    end
    for _, zone in ipairs { "", "Europe/Berln", "Europe", "../zoneinfo/UTC", "/usr/share/zoneinfo/UTC", "+02", "ABC3",
      "localtime", "leapseconds", "right/UTC", "UTC\0" } do
      assert.matches("^zone: ", (select(2, cron.new("* * * * *", zone))))
    end
  end)
end)
