-- An actor that puts values wherever the console shows some.
local actor = require "phub.actor"

local Exhibit = actor("exhibit", { history = 100, rows = { items = {} } })

function Exhibit:put(field, value)
  self[field] = value
  actor.rows "items":append(value)
  return value
end

function Exhibit.echo(_, value) return value end

function Exhibit.refuse(_, reason) return nil, reason end

function Exhibit.pass_on(_, value) Exhibit("wall", { cast = true }):drop(value) end

function Exhibit.drop() error "dropped" end

--- Is suspended with a call for each value in its journal.
function Exhibit.spoil(_, ...)
  assert(Exhibit("ledger"):put("count", 1))
  for _, value in ipairs { ... } do Exhibit("mirror"):echo(value) end
  error "spoilt"
end
