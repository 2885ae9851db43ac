-- lua meeting_client.lua MODULE URL USER TOKEN: the counterpart of meeting_client.mjs.
local json = require "dkjson"
local socket = require "socket"

local module, url, user, token = ...
local report = { outcomes = {}, faults = {}, states = {}, gaps = 0, pending = 0 }
local client = dofile(module).connect {
  url = url, token = function() return token end, json = json, open = dofile "examples/clients/luasocket_open.lua",
  now = socket.gettime,
}
local meeting = client:actor("meeting", "a")

meeting:watch {
  on_view = function(view)
    if view.user ~= user then table.insert(report.faults, user .. " got the view of " .. view.user) end
    if report.view and view.total < report.view.total then table.insert(report.faults, "a view went backwards") end
    report.view = { user = view.user, total = view.total, letters = select(2, view.padding:gsub("€", "")) }
  end,
  on_error = function(err) if err.status ~= 0 then table.insert(report.faults, err.code) end end,
  on_missed = function() report.gaps = report.gaps + 1 end,
}

local function record(id)
  report.pending = report.pending + 1
  return function(result, err)
    report.outcomes[id] = err and err.code or id == "echo" and #result or result
    report.pending = report.pending - 1
  end
end

local commands = {
  user = function(...) user, token = ... end,
  say = function(id) meeting:call("say", { id = id }, record(id)) end,
  echo = function(bytes) meeting:call("echo", { text = ("x"):rep(tonumber(bytes)) }, record "echo") end,
  pause = function(ms) socket.sleep(ms / 1000) end,
  report = function() print(json.encode(report)) end,
}

io.stdin:setvbuf "no"
io.stdout:setvbuf "line"
while true do
  if socket.select({ { getfd = function() return 0 end } }, nil, 0.02)[1] then
    local name, first, second = assert(io.read()):match "^(%S+) ?(%S*) ?(%S*)"
    commands[name](first, second)
  end
  client:update()
  local state = client.state and client:state()
  if state ~= report.states[#report.states] then table.insert(report.states, state) end
end
