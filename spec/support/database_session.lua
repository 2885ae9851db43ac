-- Sends the requests of core/hub/host/database.h over a connection from core.database_connect.
local core = require "phub.core"

local WRITE, READ = 1, 2
local CREATE, CLAIM, SAVE, RECORD, LOAD = 1, 4, 6, 7, 21
local DONE, KEYED, MORE = 1, 3, 6

--- The rows of the reply, without their order. An operation is { kind, id, n =, m =, a =, b = }.
local function exchange(db, type, session, batch, ops)
  local parts = {}
  local function add(...)
    for _, value in ipairs { ... } do parts[#parts + 1] = core.to_bytes(value) end
  end
  add(type, session, batch, "node" .. session, 7)
  for _, op in ipairs(ops) do add(op[1], op[2] or "", op.n or 0, op.m or 0, op.a or "", op.b or "") end
  local rows = core.from_bytes(assert(db:exchange(table.concat(parts))))
  table.sort(rows, function(a, b)
    for i = 1, 7 do
      if a[i] ~= b[i] then return a[i] < b[i] end
    end
    return false
  end)
  return rows
end

local Session = {}
Session.__index = Session
local sessions = 0

--- Opens a session. Further connections get one with the same id.
local function open(db, ...)
  sessions = sessions + 1
  for _, each in ipairs { db, ... } do exchange(each, WRITE, sessions, 0, {}) end
  return setmetatable({ db = db, id = sessions, batch = 0 }, Session)
end

--- The outcomes, or "closed".
function Session:transmit(batch, ...)
  local row = exchange(self.db, WRITE, self.id, batch, { ... })[1]
  if not row then return "closed" end
  return row[6]:byte(1, -1)
end

function Session:write(...)
  self.batch = self.batch + 1
  return self:transmit(self.batch, ...)
end

--- The bytes `a` of the rows that an operation returns, or "closed".
function Session:read(op)
  local rows, found = exchange(self.db, READ, self.id, self.batch, { op }), {}
  for i = 2, #rows do found[i - 1] = rows[i][6] end
  return rows[1] and found or "closed"
end

function Session:start(id)
  assert(DONE == self:write { CREATE, id, n = 1, a = "spec" })
  assert(DONE == self:write { CLAIM, id })
end

--- Saves a held child with so many records under binary keys, and one under the text key "\xa1t".
function Session:fill(id, count)
  local ops = { { SAVE, id, a = "state" }, { RECORD, id, a = "\xa1t", b = "timer" } }
  for i = 1, count do ops[#ops + 1] = { RECORD, id, a = "\xc4" .. i, b = "value" } end
  assert(DONE == self:write(table.unpack(ops)))
end

--- The numbers of a child's different records, and of the requests that it takes to load them.
function Session:count_records(id)
  local seen, count, pages, position = {}, 0, 0, 0
  while position do
    local rows = exchange(self.db, READ, self.id, self.batch, { { LOAD, id, n = position, m = 1 } })
    pages, position = pages + 1, nil
    for _, row in ipairs(rows) do
      if row[2] == KEYED and not seen[row[6]] then seen[row[6]], count = true, count + 1 end
      if row[2] == MORE then position = row[3] end
    end
  end
  return count, pages
end

return { exchange = exchange, open = open }
