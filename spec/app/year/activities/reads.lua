-- SQL reads that fail after an effect: for a typo that a deploy fixes, or for a row that arrives late.
local actor = require "phub.actor"
local work = require "spec.app.year.activities.work"

local function declare(app)
  if not app.settings.has_sql then return end
  local db = require "phub.sql".pool()
  local Bill = actor("bill", { sleep_after = app.settings.sleep_after })

  local function bill(id, given)
    local price = assert(db:read("price", id))[1].cents
    assert(db:once(function(tx) tx:query("charge", id, price) end, { name = "charge" }))
    assert(assert(db:read(app.code.has_bug and "tacks" or "tax", id))[1], "no tax rate yet")
    assert(db:once(function(tx) tx:query("invoice", id, price) end, { name = "invoice" }))
    assert(app.Account(given.account):finish(id))
  end

  function Bill.tasks.work(_, id, given) bill(id, given) end
  function Bill.make(_, id, given) bill(id, given) end

  function Bill.open(_, id, given)
    if given.form == "task" then return actor.task("work", id, given) end
    if given.form == "timer" then return actor.after(0, "make", id, given) end
    bill(id, given)
  end

  function app.Account:make_bill(id, given)
    Bill(id, { cast = true }):open(id, given)
    return self:note(id .. " begun")
  end
end

-- Each read gets another price. Returns the prices of the written rows, by name.
local function open_tables(event, misses)
  local rows, price = {}, 0
  event.site.sql_routes[tostring(event.number)] = function(text, parameters)
    if text == "tacks" then return nil, { sqlstate = "42703" } end
    if text == "price" then
      price = price + 1
      return { { cents = price } }
    end
    if text == "tax" then
      misses = misses - 1
      return misses < 0 and { {} } or {}
    end
    local is_judged = event.number >= event.life.service.first_event
    if is_judged and rows[text] then event.life:note_loss("safety: bill %d has a second %s", event.number, text) end
    rows[text] = parameters[2]
  end
  return rows
end

---@type year.entry[]
return {
  {
    name = "failing reads",
    configure = function(settings, random)
      settings.has_sql = true
      settings.has_bug = settings.has_bug or random:one_in(2)
    end,
    declare = declare,
    draw = function(random, settings)
      local given = work.draw(random, settings)
      given.form = random:pick { "method", "timer", "task" }
      given.misses = random:between(0, 2)
      given.ms = given.misses * 30000 -- the longest pause between two attempts
      return given
    end,
    run = function(event, given)
      local rows = open_tables(event, given.misses)
      local id = work.begin(event, "make_bill", given)
      if not id then return end
      work.await_final_code(event, given.ms)
      work.await_end(event, id, 0, given.ms)
      event:check(rows.charge and rows.invoice == rows.charge, "safety: bill %s has changed its price", id)
    end,
  },
}
