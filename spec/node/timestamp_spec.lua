-- The one format in which phub prints times.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

describe("a printed time", function()
  after_each(folders.remove)

  local function printed_in(zone)
    local script = folders.new() .. "/print.lua"
    folders.write(script, [[
      local timestamp = require "phub.internal.timestamp"
      local ms = 1772456640050
      print(timestamp.utc(ms), timestamp.precise_utc(ms), timestamp.in_zone(ms + 0.5), timestamp.precise_in_zone(ms))]])
    local _, text = os_process.sh(("TZ=%s %s %s"):format(zone, require "luv".exepath(), script), 60000)
    local times = {}
    for time in text:gmatch "%S+" do table.insert(times, time) end
    return times
  end

  it("names the local zone's offset", function()
    assert.same({ "2026-03-02T13:04:00Z", "2026-03-02T13:04:00.050Z", "2026-03-02T09:34:00-03:30",
      "2026-03-02T09:34:00.050-03:30" }, printed_in "NST3:30")
  end)

  it("ends with Z where the local zone is UTC", function()
    assert.same({ "2026-03-02T13:04:00Z", "2026-03-02T13:04:00.050Z", "2026-03-02T13:04:00Z",
      "2026-03-02T13:04:00.050Z" }, printed_in "UTC0")
  end)
end)
