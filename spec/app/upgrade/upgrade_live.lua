-- Watched readers and an `allow` that takes the state, beside nodes of the previous release.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_live.lua OTHER_TREE
local assert = require "luassert"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local other = arg[1] or error "which other tree?"
local app = folders.new() .. "/app.lua"
folders.write(app, ([[
  local actor = require "phub.actor"
  local is_old = require "phub"._VERSION ~= %q
  local Board = actor("board", {
    rows = { lines = {} }, reads = { "page" }, public = { post = "text: string", page = "", leave = "" },
    view = function() return "open" end,
    allow = function(user, _, _, self) return self.owner == user.sub end,
  })
  function Board:post(text)
    self.owner = "ann"
    actor.rows "lines":append(text)
    return { is_old = is_old }
  end
  function Board:leave() self.owner = nil end
  function Board.page() return (actor.rows "lines":list()) end ]]):format(require "phub"._VERSION))

local function upgrade(node)
  node.process:signal "term"
  eventually(function() return node.process.result end, gateway.MS)
  node.tree = nil
  node:start()
  node:await_ready()
end

local _ <close> = setmetatable({}, { __close = gateway.finish })
local nodes = gateway.cluster(app, nil, nil, nil, other)
local new, old = nodes[1], nodes[2]
upgrade(new)
local count = 0
local board = eventually(function()
  count = count + 1
  return select(2, new:post(("/board/%d/post"):format(count), { text = "first" })).is_old and "/board/" .. count
end, gateway.MS)
local page = board .. "/page"

local function await_event(stream, is_wanted)
  repeat until is_wanted(stream:event() or error "the stream has ended")
end

local function await_lines(stream, length)
  await_event(stream, function(event) return event.view and #event.view == length end)
end

local function await_refusal(stream)
  await_event(stream, function(event) return event.error and event.error.code == "forbidden" end)
end

-- The gateway lets the owner leave, and answers the repetition although `allow` denies it by then.
local lines = 1
local function leave_and_return(node, streams)
  local key = "key" .. lines
  assert.equal(200, (node:post(board .. "/leave", {}, gateway.as("ann", key))))
  assert.equal(403, (node:post(board .. "/leave", {}, gateway.as "ann")))
  assert.equal(200, (node:post(board .. "/leave", {}, gateway.as("ann", key))))
  for _, stream in ipairs(streams) do await_refusal(stream) end
  assert.equal(200, (node:post(board .. "/post", { text = "next" })))
  lines = lines + 1
  for _, stream in ipairs(streams) do await_lines(stream, lines) end
end

local streams = {}
for i, node in ipairs { new, old } do
  assert.equal(200, (node:get(page, gateway.as "ann")))
  assert.equal(403, (node:get(page, gateway.as "bob")))
  streams[i] = node:watch("actor=" .. page, gateway.as "ann")
  assert.same({ "first" }, streams[i]:event().view)
end
for _, node in ipairs { new, old } do leave_and_return(node, streams) end
print("ok", "gateways of both releases watch a reader on an old node, and admit users by its state")

upgrade(nodes[3])
leave_and_return(old, streams)
upgrade(old)
leave_and_return(new, { streams[1] })
print("ok", "a watch lasts through the upgrade")
