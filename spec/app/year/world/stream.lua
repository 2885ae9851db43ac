-- A client's stream of views and events from one node's gateway.
local json = require "phub.json"

local WAIT_MS = 5000

---@class year.stream
---@field event year.event
---@field node integer
---@field ends integer  of its node, when it was opened
---@field number integer
---@field is_open boolean
local Stream = {}
Stream.__index = Stream

local function open(number, options) return require "phub.app.testing.watch".open(number, options) == nil end

local function collect(number, ms) return { require "phub.app.testing.watch".collect(number, ms) } end

local function close(number)
  require "phub.app.testing.watch".close(number)
  return true
end

---@param event year.event
---@param node integer
---@return year.stream  to be closed
function Stream.new(event, node)
  return setmetatable({ event = event, node = node, ends = event.site.hosts[node].ends, is_open = false }, Stream)
end

function Stream:has_node()
  local host = self.event.site.hosts[self.node]
  return host.ends == self.ends and host.state == "up"
end

---@param options phub.testing.watch_options
function Stream:open(options)
  self.number = #self.event.site.replies
  self.is_open = self:has_node() and self.event:request(self.node, open, self.number, options) or false
end

--- The messages that have arrived, after a wait for the first. A node that does not answer ends the stream.
---@param ms? number
---@return phub.testing.watch_message[]
function Stream:take(ms)
  local reply = self.is_open and self:has_node() and self.event:request(self.node, collect, self.number, ms or WAIT_MS)
  local messages = {}
  self.is_open = reply and reply[2] or false
  for i, text in ipairs(reply and reply[1] or {}) do messages[i] = json.decode(text) end
  return messages
end

-- The event may have been cancelled, so a thread of the site hangs up.
function Stream:__close()
  local site = self.event.site
  local function is_gone() return not self.number or site.hosts[self.node].ends > self.ends end
  site.threads:spawn(function()
    repeat
      site.threads:await(function() return is_gone() or self:has_node() end)
    until is_gone() or site:request(self.node, WAIT_MS, close, self.number)
  end)
end

return Stream
