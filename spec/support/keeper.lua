-- Children that count, and save their count by themselves.
local gen_server = require "phub.gen_server"
local process = require "phub.process"

local keeper = {}

local function last()
  local value, err = process.saved()
  assert(not err, err)
  return value or 0
end

--- `unsaved` counts, too, and is lost unless a move takes it along.
function keeper.init() return { n = last(), unsaved = 0 } end

function keeper.handle_call(state, msg)
  if msg == "state" then return state end
  local saved, err = process.save(msg == "add" and state.n + 1 or print)
  if not saved then return { code = err.code, message = err.message } end
  state.n, state.unsaved = state.n + 1, state.unsaved + 1
  return state.n
end

function keeper.start() return gen_server.start_link(keeper) end

local late = setmetatable({}, { __index = keeper })

function late.init() return { unsaved = 0 } end

function late.handle_call(state, msg)
  state.n = state.n or last()
  return keeper.handle_call(state, msg)
end

--- It looks at what was saved only when it is called.
function keeper.start_late() return gen_server.start_link(late) end

--- No server: it sends its count to each pid that it gets.
function keeper.start_plain()
  return process.spawn_link(function()
    for n = last() + 1, math.huge do
      local pid = process.receive()
      assert(process.save(n))
      process.send(pid, n)
    end
  end)
end

return keeper
