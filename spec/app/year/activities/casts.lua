-- Casts that leave before their sender has ended: those of a task that goes on to wait, and those of a route.
local actor = require "phub.actor"
local gateway = require "phub.gateway"
local process = require "phub.process"
local work = require "spec.app.year.activities.work"

local CASTS = 3
local GIVES_UP_MS = 3600000

local function has_noted(account, entry) return table.concat(account.log):find("<" .. entry .. ">", 1, true) end

-- The last cast of a series is an effect on the service.
local function declare_series(app)
  function app.Account:take_part(id, number)
    if has_noted(self, id .. "." .. number + 1) then self:note(id .. " impossible: its casts are out of order") end
    if number == CASTS then app.send(id .. " cast") end
    self:note(id .. "." .. number)
  end
end

local function cast_series(id, account)
  for number = 1, CASTS do assert(actor "account"(account, { cast = true }):take_part(id, number)) end
end

local function check_series(event, id, account)
  event:poll("the last cast of " .. id, function()
    local log = event.life.ledger:call(event, account, "read")
    if not has_noted({ log = log }, id .. "." .. CASTS) then return false end
    for number = 1, CASTS - 1 do
      event:check(has_noted({ log = log }, id .. "." .. number), "safety: cast %d of %s is lost", number, id)
    end
    return true
  end)
end

local function post(path)
  local response = require "phub.app.testing.gateway".answer { method = "POST", path = path }
  return response.status, response.status == 503 and response.json.error.code
end

---@type year.entry[]
return {
  {
    name = "task casts",
    passes = 5,
    declare = function(app)
      declare_series(app)
      function app.Account.tasks.drip(_, id, given)
        cast_series(id, given.account)
        process.sleep(given.ms)
        app.Account(given.account, { cast = true }):finish(id)
        if not given.refuses then return end
        process.sleep(1)
        assert(actor "doorman"(1):refuse()) -- ends the task: checks/leaks.lua would find it suspended
      end
      actor("doorman", {}).refuse = function() return nil, "no" end
    end,
    draw = function(random, settings)
      local given = work.draw(random, settings)
      given.task = "drip"
      given.refuses = random:one_in(2)
      return given
    end,
    run = function(event, given)
      local id = work.begin(event, "start_task", given)
      if not id then return end
      event:expect("the casts of " .. id, 0, function() return event.life.service:has_done(id .. " cast") end)
      check_series(event, id, given.account)
      work.await_end(event, id, given.ms, given.ms)
    end,
  },
  {
    name = "route casts",
    passes = 4,
    aim_rarity = 1,
    has_only_actors = true,
    declare = function()
      gateway.route("POST /series/{id}/{account}", function(request)
        cast_series(request.params.id, request.params.account)
        return {}
      end)
    end,
    draw = function(random, settings) return { account = random:between(1, settings.accounts) } end,
    run = function(event, given)
      event:await(function() return event.site:running()[1] end)
      local id, node = tostring(event.number), event.random:pick(event.site:running())
      local host, began = event.site.hosts[node], event:now()
      local ends = host.ends
      event.life.has_route_casts = true
      local status, code = event:request(node, post, ("/series/%s/%d"):format(id, given.account))
      local is_refused_by_stop = code == "not_alive" and host.state == "stopping"
      if not status or is_refused_by_stop then return end
      event:check(status == 200, "progress: the route of %s has answered %d", id, status)
      local function is_promised() return host.ends == ends and event:now() < began + GIVES_UP_MS end
      local function is_settled() return event.life.service:has_done(id .. " cast") or not is_promised() end
      local function is_held() return event.faults:affected()[node] end -- only that node has the casts
      while not is_settled() do
        event:expect("the casts of " .. id, 0, function() return is_settled() or is_held() end)
        if not is_settled() then event:await_change() end
      end
      if is_promised() then check_series(event, id, given.account) end
    end,
  },
}
