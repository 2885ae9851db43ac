-- States and rows that each deploy migrates, as does each rollback. Version N stores amounts multiplied by N, so a
-- migration that is skipped or repeated changes them, and so does old code on a newer state. Each version also adds
-- a field, which phub fills in, unlike the coupon that the first write has cleared.
local actor = require "phub.actor"
local work = require "spec.app.year.activities.work"

local AMOUNT, ROUNDS = 1009, 4

local function declare(app)
  local version = app.code.version
  local state = { amount = AMOUNT * version, writes = 0, coupon = 10 }
  for since = 1, version do state["since_" .. since] = since end
  local function count_lacking(profile)
    local count = 0
    for since = 1, version do count = count + (profile["since_" .. since] == since and 0 or 1) end
    return count
  end
  local function report(profile, is_right)
    return { is_right = is_right, writes = profile.writes, lacking = count_lacking(profile), coupon = profile.coupon }
  end
  local Profile = actor("profile", {
    state = state,
    rows = { amounts = {} },
    reads = { "read" },
    view = function(profile) return report(profile, profile.amount == AMOUNT * version) end,
    sleep_after = app.settings.sleep_after,
    state_version = version,
    migrate_state = function(saved, from)
      app.pass(actor.name())
      saved.amount = saved.amount // from * version
    end,
    migrate_row = function(_, amount, from) return amount // from * version end,
  })
  function Profile:read()
    local is_right = self.amount == AMOUNT * version
    for key = 1, self.has_rows and self.writes or 0 do
      if actor.rows "amounts":get(key) ~= self.amount then is_right = false end
    end
    return report(self, is_right)
  end
  function Profile:write(has_rows)
    self.writes = self.writes + 1
    self.coupon = nil
    self.has_rows = has_rows
    if has_rows then actor.rows "amounts":append(self.amount) end
    return self:read()
  end
end

local function get_view(name)
  local response = require "phub.app.testing.gateway".answer { path = "/profile/" .. name, backend = true }
  if response.status ~= 200 then return nil, response.body end
  return response.json
end

-- Until the last deploy, the only nodes that can run the profile may be down. So attempts may fail.
local function use_profile(event, name, has_rows, rounds)
  local life, id, writes = event.life, "profile:" .. name, 0
  local function judge(reply, err)
    if not reply then return nil, err end
    event:check(reply.is_right, "safety: %s is not migrated exactly once", id)
    event:check(reply.writes >= writes, "safety: %s has lost a write", id)
    event:check(reply.writes == 0 or not reply.coupon, "safety: a cleared field of %s has come back", id)
    event:check(reply.lacking == 0 or life.may_lack_records, "safety: %s lacks the field of a later version", id)
    writes = reply.writes
    return true
  end
  local function view(node) return judge(event:request(node, get_view, name)) end
  local function read(node) return judge(event:try(node, id, nil, "read")) end
  local function write(node) return judge(event:try(node, id, nil, "write", has_rows)) end
  for round = 1, rounds do
    for _, attempt in ipairs(round == 1 and { write } or { view, read, write }) do
      local nodes = event.site:running()
      if nodes[1] then attempt(event.random:pick(nodes)) end
    end
    local upgrades = life.upgrades
    event:await(function() return life.upgrades > upgrades or life.is_code_final end)
    if life.is_code_final then break end
  end
  work.await_final_code(event, 0)
  for _, attempt in ipairs { read, write, view } do event:persist(id, attempt) end
end

---@type year.entry[]
return {
  {
    name = "migrations",
    has_only_actors = true,
    passes = 2,
    followed_by = "deploys",
    configure = function(settings) settings.has_migrations = true end,
    declare = declare,
    draw = function(random) return { has_rows = not random:one_in(3) } end,
    run = function(event, given) -- the first profile skips versions
      event:in_parallel(2, function(i, name) use_profile(event, name, given.has_rows, i == 1 and 1 or ROUNDS) end)
    end,
  },
}
