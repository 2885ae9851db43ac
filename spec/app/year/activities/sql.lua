-- Transactions of phub.sql. The edited release makes a new one in front of the old one.
local actor = require "phub.actor"
local core = require "phub.core"
local process = require "phub.process"
local restarts = require "spec.app.year.incidents.restarts"
local work = require "spec.app.year.activities.work"

local FAULT_MS = 10000

local function declare(app)
  if not app.settings.has_sql then return end
  local db = require "phub.sql".pool()
  local Sale = actor("sale", { sleep_after = app.settings.sleep_after })

  local function insert(id, row, name)
    return db:once(function(tx) return tx:query(row, id, core.node_self())[1].serial end, { name = name })
  end

  local function sell(id, given)
    assert(db:read("price", id))
    if app.code.is_edited and actor.changed "audit" then assert(insert(id, "audit", "audit")) end
    local serial = insert(id, "order")
    for i = 1, given.lines do
      process.sleep(given.ms // given.lines)
      assert(insert(id, "line " .. i, "line"))
    end
    assert(insert(id, serial and "receipt " .. serial or "apology", "answer"))
    assert(app.Account(given.account):finish(id))
  end

  function Sale.tasks.sell(_, id, given) sell(id, given) end

  function Sale.open(_, id, given)
    if given.is_task then actor.task("sell", id, given) else sell(id, given) end
  end

  function app.Account:sell(id, given)
    Sale(id, { cast = true }):open(id, given)
    return self:note(id .. " begun")
  end
end

-- The first attempt at the order may fail. A second one succeeds. Returns the rows by name.
local function open_tables(event, sqlstate)
  local rows, serial = {}, 0
  event.site.sql_routes[tostring(event.number)] = function(row, parameters)
    if row == "price" then return {} end
    if row == "order" then serial = serial + 1 end
    if row == "order" and serial == 1 and sqlstate then return nil, { sqlstate = sqlstate } end
    local is_judged = event.number >= event.life.service.first_event
    if is_judged and rows[row] then
      event.life:note_loss("safety: sale %d has inserted its %s twice", event.number, row)
    end
    rows[row] = { serial = serial, node = tonumber(parameters[2]:match "%d+") }
    return { rows[row] }
  end
  return rows
end

-- Other faults rarely fall between a commit and its reply.
local function lose_reply(event, rows, how)
  local order = event:await(function() return rows.order end, FAULT_MS)
  if order then restarts.interrupt(event, order.node, how, FAULT_MS) end
end

---@type year.entry[]
return {
  {
    name = "transactions",
    configure = function(settings) settings.has_sql = true end,
    declare = declare,
    draw = function(random, settings)
      local given = work.draw(random, settings)
      given.is_task = random:one_in(2)
      given.ms = given.is_task and given.ms or random:around { 2, 200, 5000 }
      given.lines = random:pick { 1, 3, 30 }
      given.sqlstate = random:pick { "40001", "23505", false }
      given.how = random:one_in(3) and random:pick { "crash", "pause" }
      return given
    end,
    run = function(event, given)
      local rows, id = open_tables(event, given.sqlstate), nil
      event:in_parallel(given.how and 2 or 1, function(i)
        if i == 1 then id = work.begin(event, "sell", given) else lose_reply(event, rows, given.how) end
      end)
      if not id then return end
      work.await_final_code(event, given.ms)
      work.await_end(event, id, 0, given.ms)
      if rows.order then
        event:check(not rows.apology, "safety: sale %s has failed, and has a row", id)
        event:check(rows["receipt " .. rows.order.serial], "safety: sale %s has got another result", id)
      else
        event:check(rows.apology and given.sqlstate == "23505", "safety: sale %s lacks its row", id)
      end
      for i = 1, given.lines do event:check(rows["line " .. i], "safety: sale %s lacks its line %d", id, i) end
    end,
  },
}
