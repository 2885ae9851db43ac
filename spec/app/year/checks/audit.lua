-- What an operator checks while no fault is under way: losses are reported until they are accepted, and nothing else is.
local backups = require "spec.app.year.checks.backups"
local json = require "phub.json"
local losses = require "spec.app.year.checks.losses"
local thresholds = require "spec.app.year.thresholds"

local audit = {}

---@param event year.event
---@return table<string, string>  the texts of `phub status`, by kind
function audit.problems(event)
  local texts, output = {}, event:command("status", "--json")
  local status = json.decode(output.stdout) or event.life:fail("progress: phub status fails: %s", output.text)
  for _, problem in ipairs(status.problems) do texts[problem.kind] = problem.text end
  return texts
end

--- Repeats a command until it succeeds, which it must.
---@param event year.event
---@return year.output
function audit.succeed(event, name, ...)
  local deadline, pause = event:now() + event.PATIENCE, 500
  while true do
    local is_last = event:now() > deadline
    local output = event:command(name, ...)
    if output.code == 0 then return output end
    if is_last then event.life:fail("progress: phub " .. name .. " fails: %s", output.text) end
    event:sleep(pause)
    pause = 2 * pause
  end
end

---@param event year.event
function audit.await_ready(event) audit.succeed(event, "ready", "--wait", "1") end

---@param event year.event
---@return { id: string, waiting: string? }[]  what `phub ps` lists
function audit.children(event, ...) return json.decode(audit.succeed(event, "ps", "--all", "--json", ...).stdout) end

-- Each account answers, or fails at once as a ruined one. Returns the id of such an account.
local function read_accounts(event)
  local ruined
  event:in_parallel(event.settings.accounts, function(account)
    local id, deadline = "account:" .. account, event:now() + event.PATIENCE
    while true do
      local log, err = event.life.ledger:observe(event, account, function()
        return event:try(event.random:pick(event.site:running()), id, nil, "read")
      end)
      if log then return end
      if err.code == "ruined" and err.message:find(id, 1, true) then
        ruined = id
        return
      end
      if event:now() > deadline then event.life:fail("progress: %s neither answers nor is ruined: %s", id, err) end
      event:sleep(1000)
    end
  end)
  return ruined
end

-- The report has to name what was lost.
local function check_report(event, loss)
  local symptoms = { table.unpack(event.life.symptoms) }
  losses.collect(event, loss)
  for _, symptom in ipairs(symptoms) do
    if not losses.explains(loss, symptom) then
      event.life:fail("silence: a loss is reported only of %s, but %s", losses.describe(loss), symptom.text)
    end
  end
end

local function excuse(event, loss)
  local life = event.life
  for _, other in ipairs(life.events) do
    if other ~= event and losses.has_touched(loss, other) then life.excused[other.number] = true end
  end
  life:cancel_events(event, function(other) return life.excused[other.number] end)
  for account = 1, event.settings.accounts do
    if losses.has_actor(loss, "account:" .. account) then life.ledger.logs[account] = nil end
  end
end

-- From now on, what the loss has touched is judged by what the cluster has at present. All else is judged as before.
local function accept_loss(event)
  local life, loss, ruined = event.life, { ids = {} }, {}
  for _, child in ipairs(audit.children(event)) do
    if child.waiting and event:command("why", child.id).text:find "damaged" then
      table.insert(ruined, child.id)
      loss.ids[child.id] = true
    end
  end
  check_report(event, loss)
  excuse(event, loss)
  event.site.cluster:note("the operator accepts the loss of " .. losses.describe(loss), 0)
  for _, id in ipairs(ruined) do audit.succeed(event, "stop", id, "--yes") end
  audit.succeed(event, "verify", "--accept-loss")
  check_report(event, loss)
  life.symptoms = {}
  life.has_alarm = false
end

--- Looks for losses, and compares them with what is reported.
---@param event year.event
---@param accepts boolean  the operator accepts them, and gives ruined actors up
function audit.inspect(event, accepts)
  local life, faults = event.life, event.faults
  audit.await_ready(event)
  if faults.is_beyond_promise or next(faults.bad_disks) then
    event:command "verify"
    audit.await_ready(event)
  end
  local ruined = read_accounts(event)
  local symptom = life.symptoms[1]
  local problems = audit.problems(event)
  local alarm = problems.lost_states or problems.damaged_children
  if life.has_alarm and not problems.lost_states then life:fail "silence: an alarm has ended without an operator" end
  if ruined and not problems.damaged_children then life:fail("silence: phub status omits the ruined %s", ruined) end
  if symptom and not problems.lost_states then life:fail("silence: phub status shows no loss, but %s", symptom.text) end
  if alarm then
    if not faults.is_beyond_promise then life:fail("safety: within the promise, %s", alarm) end
    if backups.try(event, 1) then life:fail("silence: a backup succeeds although %s", alarm) end
    life.has_alarm = problems.lost_states ~= nil
    if not accepts then return check_report(event, { ids = {} }) end
    accept_loss(event)
  end
  faults:trust_disks()
  if alarm then life.ledger:touch_all(event) end -- casts to a stopped account wait until it is created again
end

--- After the last event: all work ends, and the books balance.
---@param event year.event
function audit.conclude(event)
  local ledger = event.life.ledger
  local has_unjudged_work = next(ledger.excused) or event.life.service.first_event > 0 or next(ledger.restored_by)
  if has_unjudged_work then -- it may still wait for a retry
    ledger:touch_all(event)
    event:sleep(event.PATIENCE)
  end
  local deadline = event:now() + 3 * thresholds.LONGEST_DELAY + event.PATIENCE
  while true do
    ledger:touch_all(event)
    local imbalance = ledger:find_imbalance(event.settings.accounts)
    if not imbalance then break end
    if event:now() > deadline then event.life:fail("safety: %s", imbalance) end
    event:sleep(30000)
  end
  if event.settings.storage == "directories" then backups.take(event) end
end

return audit
