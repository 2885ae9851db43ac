-- Real nodes that run coins.lua, with each hub in directories or in PostgreSQL.
local cluster = require "spec.support.cluster"
local commands = require "spec.support.commands"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local uv = require "luv"
local values = require "spec.support.values"

local coin_site = { MS = 120000, HUBS = { "actors", "grid" } }

local MS = coin_site.MS

local Site = {}
Site.__index = Site

function Site:__close()
  for i = 1, self.size do
    if self:is_up(i) then self:kill(i) end
  end
end

--- No node runs yet. `urls` has the databases by hub, and the other hubs get directories.
function coin_site.new(size, urls)
  local self = setmetatable({ size = size, urls = urls or {}, root = folders.new(), nodes = {}, addresses = {} }, Site)
  self.cluster = cluster.start(0, { hub = false })
  for i, port in ipairs(free_ports(size)) do self.addresses[i] = "127.0.0.1:" .. port end
  return self
end

--- Runs the command to its end. Returns the exit code, all output, and the standard output.
function coin_site.run(words, env, tree)
  local process = commands.phub(words, { env = env or {} }, tree)
  return process:wait(MS).code, process.out .. process.errors, process.out
end

function coin_site.succeed(words, env)
  local code, text, out = coin_site.run(words, env)
  assert(code == 0, text)
  return text, out
end

function Site:storage(hub, i) return self.urls[hub] or ("%s/%s%d"):format(self.root, hub, i) end

function Site:is_up(i) return self.nodes[i] ~= nil and not self.nodes[i].dead end

--- Starts a node without hubs. `env` is for another release.
function Site:launch(i, env)
  self.cluster.count = i - 1 -- so that the node keeps its name
  local options = { listen = self.addresses[i], join = self.addresses, heartbeat_timeout = 2000, shutdown_timeout = MS }
  self.nodes[i] = self.cluster:add { node = values.line(options), env = env }
  return self.nodes[i]
end

function Site:start(i, env)
  local options = { actors = self:storage("actors", i), grid = self:storage("grid", i), size = self.size,
    is_at_rest = self.is_at_rest }
  self:launch(i, env):eval_within(MS, [[ require "spec.app.support.coins".start(...) ]], options)
end

function Site:kill(i) self.nodes[i]:kill() end

function Site:stop(numbers)
  for _, i in ipairs(numbers) do self.nodes[i].process:close_stdin() end
  for _, i in ipairs(numbers) do
    self.nodes[i].dead = true
    self.nodes[i].process:wait(MS)
  end
end

function Site:pause(i) self.nodes[i]:pause() end

function Site:resume(i) self.nodes[i]:resume() end

function Site.sleep(_, ms)
  local deadline = uv.hrtime() + ms * 1e6
  eventually(function() return uv.hrtime() >= deadline end, ms + MS)
end

--- Calls a function of coins.lua on a node.
function Site:call(i, name, ...)
  return self.nodes[i]:eval_within(MS, [[ return require "spec.app.support.coins"[...](select(2, ...)) ]], name, ...)
end

--- Starts the nodes that are down, and waits until none has a problem.
function Site:heal()
  for i = 1, self.size do
    if not self:is_up(i) then self:start(i) end
  end
  for _, node in ipairs(self.nodes) do
    eventually(function()
      local problem = node:eval_within(MS, [[
        local problem = require "phub.inspect.answers".status(1000).problems[1]
        return require "phub.hub.readiness".obstacle() or problem and problem.text ]])
      if not problem then return true end
      self:sleep(200)
      return nil, problem
    end, MS)
  end
  return self
end

function Site:env(i) return { PHUB_COOKIE = cluster.cookie, PHUB_NODE = self.addresses[i or 1] } end

--- Starts a command that asks a node. Returns a function that waits for its exit code and its output.
function Site:command(i, words)
  local process = commands.phub(words, { env = self:env(i) })
  return function() return process:wait(MS).code, process.out .. process.errors end
end

--- The words that restore a file for a node. The first node's command fills the databases.
function Site:restore_words(file, i)
  local words = { "restore", file }
  for _, hub in ipairs(coin_site.HUBS) do
    local place = self.urls[hub] and i > 1 and "done" or self:storage(hub, i)
    table.move({ "--storage", hub .. "=" .. place }, 1, 2, #words + 1, words)
  end
  return words
end

--- Starts the nodes from their restored storages, lets the coins come to rest, and checks them.
function Site:audit(least)
  self.is_at_rest = true
  self:heal():call(1, "audit", least)
end

--- Restores a file into a new cluster, and audits that.
function coin_site.check_backup(file, size, urls, least)
  local site <close> = coin_site.new(size, urls)
  local has_directories = not (site.urls.actors and site.urls.grid)
  for i = 1, has_directories and size or 1 do coin_site.succeed(site:restore_words(file, i)) end
  site:audit(least)
end

return coin_site
