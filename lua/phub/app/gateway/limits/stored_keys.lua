-- Counts a user's idempotency keys and their replies against the budget key_bytes, until they expire.
--
-- Actors store the keys, so the gateway estimates their memory. It remembers a fingerprint of each key, because a repeated
-- call stores nothing, and must get its outcome even when the budget is used up.
local core = require "phub.app.core"

local KEY_BYTES = 200    -- of a record and its fingerprint, without the key and the reply
local ACTOR_BYTES = 4096 -- a key keeps a child in memory, even if the actor does not exist
local SMALL_REPLY = 512  -- bytes; the sizes of larger replies are remembered
local STEPS = 8          -- a key is counted for up to an eighth longer than its lifetime
local RELEASES = 1000    -- of accounts, between two yields
local LIFETIME_MS = 24 * 3600000
local SEED = core.once_random()

local stored_keys = { SMALL_REPLY = SMALL_REPLY }

---@class phub.gateway.key
---@field actor integer  a fingerprint
---@field name integer  a fingerprint of the actor, the key and its lifetime
---@field lifetime number  ms
---@field bytes integer  without the reply

---@class phub.gateway.key_batch  the keys of one account that expire together
---@field lease phub.gateway.lease
---@field [integer] integer  their fingerprints, and those of their actors

local batches = {} ---@type table<number, table<phub.gateway.account, phub.gateway.key_batch>>  by the time of expiry

---@param due number
local function release_at(due)
  while core.now() < due do core.sleep(math.max(due - core.now(), 0)) end
  local expired, count = batches[due] or {}, 0
  batches[due] = nil
  for account, batch in pairs(expired) do
    local expiries, replies = assert(account.keys), assert(account.replies)
    for _, fingerprint in ipairs(batch) do
      if (expiries[fingerprint] or 0) <= due then expiries[fingerprint], replies[fingerprint] = nil, nil end
    end
    batch.lease:close()
    count = count + 1
    if count % RELEASES == 0 then core.yield() end
  end
end

---@param lifetime number
---@return number  ms between two batches
local function step_for(lifetime) return 2 ^ math.floor(math.log(lifetime / STEPS, 2)) end

local DEFAULT_STEP = step_for(LIFETIME_MS)

---@param lease phub.gateway.lease
---@param lifetime number
---@param expiry number
---@return phub.gateway.key_batch
local function batch_for(lease, lifetime, expiry)
  local step = lifetime == LIFETIME_MS and DEFAULT_STEP or step_for(lifetime)
  local due = (expiry // step + 1) * step
  if not batches[due] then
    assert(core.spawn(release_at, due))
    batches[due] = {}
  end
  local batch = batches[due][lease.account] or { lease = lease:fork() }
  batches[due][lease.account] = batch
  return batch
end

---@param account phub.gateway.account
---@param fingerprint integer
---@param now number
---@return boolean
local function is_counted(account, fingerprint, now)
  return account.keys ~= nil and (account.keys[fingerprint] or 0) > now
end

--- Reserves room for a key and its reply while the call is in progress.
---@param lease phub.gateway.lease  of the call
---@param id string  of the actor
---@param call phub.gateway.call  with a key
---@param reply_bytes integer  an estimate
---@return phub.gateway.failure? denial
---@return phub.gateway.key key
function stored_keys.reserve(lease, id, call, reply_bytes)
  local text = call.key --[[@as string]]
  local lifetime = call.key_lifetime or LIFETIME_MS
  if lifetime < call.timeout then lifetime = call.timeout end
  local account, actor = lease.account, core.fingerprint(id, SEED)
  local now = core.now()
  local key = {
    actor = actor, name = core.fingerprint(text, actor + math.ceil(lifetime)), lifetime = lifetime,
    bytes = KEY_BYTES + #text + (is_counted(account, actor, now) and 0 or ACTOR_BYTES),
  }
  if is_counted(account, key.name, now) then return nil, key end
  return lease:take("key_bytes", key.bytes + reply_bytes), key
end

--- Counts the key of a call that has run.
---
--- A repetition with a larger reply may have been new to the actor: an earlier attempt can be refused without storing its
--- key. So it is counted again, and beyond the budget it ends the exemption of the user's repetitions.
---@param lease phub.gateway.lease  of the call
---@param key phub.gateway.key
---@param reply_bytes integer
function stored_keys.count(lease, key, reply_bytes)
  local account = lease.account
  local now = core.now()
  if is_counted(account, key.name, now) then
    if reply_bytes <= (account.replies[key.name] or SMALL_REPLY) then return end
    if not account:is_within_budget "key_bytes" then account.keys, account.replies = nil, nil end
  end
  local expiry = now + key.lifetime
  local batch = batch_for(lease, key.lifetime, expiry)
  local expiries, replies = account.keys or {}, account.replies or {}
  account.keys, account.replies = expiries, replies
  batch.lease:add("key_bytes", key.bytes + reply_bytes)
  if not is_counted(account, key.actor, now) then batch[#batch + 1], expiries[key.actor] = key.actor, expiry end
  batch[#batch + 1], expiries[key.name] = key.name, expiry
  replies[key.name] = reply_bytes > SMALL_REPLY and reply_bytes or nil
end

--- Counts the key of a call whose outcome is unknown. The estimate of its reply may be far too high, and would stay for
--- the key's lifetime. So estimates fill at most a quarter of the budget, and a repetition counts the real reply.
---@param lease phub.gateway.lease  of the call
---@param key phub.gateway.key
---@param estimate integer  bytes
function stored_keys.count_in_doubt(lease, key, estimate)
  local account = lease.account
  if is_counted(account, key.name, core.now()) then return end
  local has_room = account.key_bytes + estimate <= account.budgets.budget.key_bytes // 4
  stored_keys.count(lease, key, has_room and estimate or 0)
end

return stored_keys
