-- Generates actor types from ordinary table operations, calls and requests, as Lua source.
--
-- The source is a chunk that takes a function `point`, and calls it wherever a test may want to crash.
local generated = { METHODS = 4 }

local STATEMENTS = 12

-- KEY, INDEX and NUMBER stand for random literals. `x` is a local that carries a value to later statements.
local OPERATIONS = {
  "self.set[KEY] = NUMBER",
  "self.set[KEY] = nil",
  "for i = 1, 20 do self.set[KEY .. i] = i % 3 end",
  "x = next(self.set)",
  "do local key = next(self.set) if key then x, self.set[key] = key, nil end end",
  "self.turn = next(self.set, self.set[self.turn] and self.turn or nil) x = self.turn",
  "x = '' for key in next, self.set do x = (x .. key):sub(-20) end",
  "for key, value in pairs(self.set) do if value == 1 then x = key break end end",
  "for key, value in next, self.set do if value == 2 then x, self.set[key] = key, nil end end",
  "do local list = {} for key, value in next, self.set do list[#list + 1] = { key, value } end " ..
    "table.sort(list, function(a, b) return a[2] < b[2] end) x = list[#list // 2 + 1] end",
  "self.list[INDEX] = NUMBER",
  "self.list[INDEX] = nil",
  "for i = 1, INDEX do self.list[i] = i end",
  "table.insert(self.list, NUMBER)",
  "x = table.remove(self.list)",
  "x = #self.list",
  "self.options = DEFAULTS",
  "if self.options ~= DEFAULTS and self.options then self.options.n = self.options.n + 1 x = self.options.n end",
  "self.document = json.decode '{\"a\": {\"b\": 0.1}, \"c\": [null, 0.30000000000000004]}'",
  "if self.document then self.document.a.b = nil x = json.encode(self.document) end",
  "self.kept = json.encode { x }",
}

local EFFECTS = {
  "x = assert(Peer(name):note(x, #self.list))",
  "assert(Peer(name):note(next(self.set)))",
  "Peer(name, { cast = true }):note(x)",
  "x = assert(http.request { url = 'https://bank.test/' .. name, json = { x } }).body",
  "x = actor.step('fetch', function() " ..
    "return http.request { url = 'https://bank.test/' .. name, json = { x } }.body end)",
  "actor.step('count', function() self.steps = (self.steps or 0) + 1 end)",
}

local HEAD = [[
local point = ...
local actor, http, json = require "phub.actor", require "phub.http", require "phub.json"
local DEFAULTS = { n = 0 }
local Peer = actor("peer", { state = { notes = {} } })
function Peer:note(...)
  table.insert(self.notes, json.encode(table.pack(...)))
  point(actor.name())
  return #self.notes
end
function Peer:get() return self end
local Subject = actor("subject", { state = { set = {}, list = {} } })
function Subject:get() return self end
]]

local function statement()
  local is_effect = math.random(4) == 1
  local forms = is_effect and EFFECTS or OPERATIONS
  local text = forms[math.random(#forms)]:gsub("%f[%w]%u+%f[%W]", {
    KEY = ("'key%d'"):format(math.random(6)), INDEX = math.random(9), NUMBER = math.random(3),
  })
  return "  " .. text .. (is_effect and " point(name)" or "")
end

--- Uses math.random. The type `subject` has the methods m1, m2 and so on.
---@return string
function generated.source()
  local lines = { HEAD }
  for number = 1, generated.METHODS do
    lines[#lines + 1] = ("function Subject:m%d()\n  local name, x = actor.name(), nil"):format(number)
    for _ = 1, STATEMENTS do lines[#lines + 1] = statement() end
    lines[#lines + 1] = "  point(name)\n  return { x }\nend"
  end
  return table.concat(lines, "\n")
end

return generated
