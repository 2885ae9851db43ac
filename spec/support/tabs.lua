-- A server that adds up numbers, and that one release starts as a plain child and the next as a durable one.
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local tabs = { PAUSE_MS = 8000 } -- longer than the default timeout of a message

local function handle(state, request)
  if type(request) == "number" then
    state.sum = state.sum + request
  elseif request == "spoil" then
    state.callback = print
  elseif request == "clean" then
    state.callback = nil
  elseif request == "pause" then
    process.sleep(tabs.PAUSE_MS)
  elseif request == "listen" then
    gen_server.timer("bonus", 20000)
    assert(phub.topic.subscribe "tips")
  elseif request == "save" then
    assert(process.save "by hand")
  elseif request == "saved" then
    return process.saved()
  elseif request.cast then
    assert(phub.cast("h", request.cast, 1))
  elseif request[1] == "timer" then
    state.sum = state.sum + 1000
  elseif request[1] == "topic" then
    state.sum = state.sum + 100
  end
  return state.sum
end

local function init(start)
  assert(start ~= "failing", "cannot start")
  return { sum = 0 }
end

local function handle_message(state, request) handle(state, request) end

local WHOLE = { init = init, handle_call = handle, handle_cast = handle_message, handle_info = handle_message }

local PREPARED = setmetatable({
  prepare_handover_state = function(state)
    assert(not state.callback, "not now")
    process.sleep(5)
    return state.sum
  end,
  alter_handover_state = function(state, sum) state.sum = state.sum + sum end,
}, { __index = WHOLE })

function tabs.start(kind)
  if kind ~= "process" then return gen_server.start_link(kind == "prepared" and PREPARED or WHOLE, kind) end
  return process.spawn_link(function()
    while true do assert(process.save((process.saved() or 0) + process.receive())) end
  end)
end

---@param kind? "prepared"|"process"|"failing"
function tabs.spec(id, durable, kind)
  return { id = id, start = { "spec.support.tabs", "start", { kind } }, durable = durable }
end

return tabs
