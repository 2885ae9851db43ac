-- What command_spec.lua shares with its counterpart in spec/app.

-- What the children of these specs are: each node has this module.
local SERVER = [[
  local gen_server = require "phub.gen_server"
  local server = {}
  package.loaded["spec.told"] = {
    start = function(...) return gen_server.start_link(server, { ... }) end,
    refuse = function() return nil, "no database" end,
    spin = function()
      return phub.process.spawn_link(function()
        while true do
          for _ = 1, 10000 do end
          phub.process.yield()
        end
      end)
    end,
  }
  function server.init(given)
    if is_dry then return nil, "no water" end
    return given
  end
  function server.handle_cast(state, message) state[#state + 1] = message end
  function server.handle_call(state, message)
    if message == "given" then return state end
    if type(message) == "number" then return message end
    if message.child then return phub.call("house", message.child, "hang", math.huge) end
    if message.process then return gen_server.call(message.process, "hang", math.huge) end
    if message == "hang" then phub.process.sleep(math.huge) end
    if message == "fail" then error("ouch", 0) end
    return message
  end
]]

return { SERVER = SERVER }
