-- The burst that the commit of a callback with exactly_once releases.
local phub = require "phub"

local fixture = assert(loadfile("spec/topic/at_once_fixture.lua", "t", _ENV))()
local gen_server = fixture.gen_server
local publish = fixture.publish
local it_reaches = fixture.it_reaches

local function commit(messages, bytes)
  local server = { init = function() return {} end }
  function server.start() return gen_server.start_link(server) end
  function server.handle_call(state)
    state.has_published = true
    publish(messages, bytes)
    return true
  end
  package.loaded.publisher = server
  assert(phub.start_link { hub_id = "h", storage = "postgresql:///test" })
  local spec = { id = "p", start = { "publisher", "start" }, durable = true, exactly_once = true }
  assert(phub.start_child("h", spec, { awaitable = true }):await():format())
  assert(phub.call("h", "p", "publish"))
end

describe("a burst between two turns", function()
  it_reaches("commit", commit)
end)
