-- The example's alert rules also use metrics of the application layer.
-- extra: needs promtool
local http = require "socket.http"
local cluster = require "spec.support.cluster"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local UNWATCHED = { env = { LD_PRELOAD = false } } -- by no sanitizer

describe("operating a cluster", function()
  local c, port, folder

  before_each(function()
    port = free_ports(1)[1]
    folder = select(2, os_process.sh("mktemp -d", nil, UNWATCHED)):match "%S+"
  end)
  after_each(function()
    if c then c:stop() end
    c = nil
    os_process.sh("rm -r " .. folder, nil, UNWATCHED)
    os_process.finish()
  end)

  local function get(path) return http.request(("http://127.0.0.1:%d%s"):format(port, path)) end

  -- The samples by name and labels, and the whole text.
  local function scrape()
    local text, samples = assert(get "/metrics"), {}
    for series, value in text:gmatch "\n(phub_[^\n]*) (%S+)" do samples[series] = assert(tonumber(value)) end
    return samples, text
  end

  local function start_watched()
    c = cluster.start(0)
    c:add { node = ('{ status = "127.0.0.1:%d" }'):format(port) }
  end

  it("writes all that the alert rules use", function()
    start_watched()
    c[1]:eval([[ assert(phub.start_link { hub_id = "stored", storage = ... }) ]], folder .. "/stored")
    local _, text = scrape()
    local rules <close> = assert(io.open "examples/prometheus/alerts.yml")
    for name in rules:read "a":gmatch "phub_[%w_]+" do assert.matches("\n" .. name .. "[{ ]", text) end
  end)
end)
