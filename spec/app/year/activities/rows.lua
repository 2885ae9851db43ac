-- Rows, and their readers. An account's state has the size of each row, so a reader can tell if it sees one commit.
local actor = require "phub.actor"
local process = require "phub.process"
local thresholds = require "spec.app.year.thresholds"

local PAPERS = 40
local SLOW_READ_LOOPS = 1200000 -- more than two time slices

-- incidents/disks.lua finds an account's rows by this text.
local function paper(size) return ("[paper of %s]"):format(actor.name()) .. ("x"):rep(size) end

-- The first listing builds an index, which later writes have to maintain. Without `lists`, there may be none.
local function compare_rows(sizes, lists)
  local rows, keys = actor.rows "papers", {}
  for key = 1, PAPERS do
    if rows:get(key) ~= (sizes[key] and paper(sizes[key])) then return "gets another row " .. key end
    if sizes[key] then table.insert(keys, key) end
  end
  if rows:count() ~= #keys then return ("counts %d of %d rows"):format(rows:count(), #keys) end
  if not lists then return nil end
  local values, listed = rows:list()
  for i = 1, math.max(#keys, #listed) do
    local is_right = listed[i] == keys[i] and values[i] == paper(sizes[keys[i]])
    if not is_right then return ("lists row %s for row %s"):format(listed[i], keys[i]) end
  end
  if select(2, rows:list { last = 1 })[1] ~= keys[#keys] then return "lists another last row" end
end

local function declare(app)
  function app.Account:file(id, given)
    if given.clears then
      self.sizes = {}
      actor.rows "papers":clear()
    end
    for key = given.first, given.first + given.count - 1 do
      local is_deleted = given.toggles and self.sizes[key]
      self.sizes[key] = not is_deleted and given.size or nil
      actor.rows "papers":put(key, self.sizes[key] and paper(given.size))
    end
    local difference = compare_rows(self.sizes, given.lists)
    if difference then self:note(("%s impossible: its method %s"):format(id, difference)) end
    if given.ms then
      app.send(id)
      process.sleep(given.ms)
    end
    return self:note(id)
  end
  function app.Account:read_papers(options)
    for _ = 1, options.is_slow and SLOW_READ_LOOPS or 0 do end
    return { log = self.log, difference = compare_rows(self.sizes, options.lists) }
  end
end

local function draw(random, settings)
  local size = thresholds.size(random)
  local count = random:between(1, size > 2048 and 3 or PAPERS)
  return { account = random:between(1, settings.accounts), first = random:between(1, PAPERS - count + 1),
    count = count, size = size, toggles = random:one_in(2), clears = random:one_in(8), lists = random:one_in(2) }
end

-- One reader runs while the method waits, and a slow one while it commits.
local function read_beside_writer(event, given)
  local ledger, id = event.life.ledger, tostring(event.number)
  ledger:check_rows(event, given.account, { lists = given.has_index })
  local writer = event:spawn(function() ledger:call(event, given.account, "file", id, given) end)
  event:await(function() return writer.is_over or event.life.service:has_done(id) end)
  event:in_parallel(2, function(i)
    local is_slow = i == 2
    event:sleep(is_slow and given.ms - event.settings.network_ms - 2 or 0)
    ledger:check_rows(event, given.account, { lists = true, is_slow = is_slow })
  end)
  event:await(function() return writer.is_over end)
  ledger:check_rows(event, given.account)
end

---@type year.entry[]
return {
  {
    name = "rows",
    has_only_actors = true,
    declare = declare,
    draw = draw,
    run = function(event, given)
      event.life.ledger:call(event, given.account, "file", tostring(event.number), given)
      event:await_change(60000)
      event.life.ledger:check_rows(event, given.account)
    end,
  },
  {
    name = "readers of rows",
    has_only_actors = true,
    passes = 2,
    draw = function(random, settings)
      local given = draw(random, settings)
      given.ms = random:around { 30, 1000 }
      given.has_index = not random:one_in(4)
      return given
    end,
    run = read_beside_writer,
  },
}
