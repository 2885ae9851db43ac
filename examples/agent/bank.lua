-- A client of the bank's API for refunds.
local crypto, http = require "phub.crypto", require "phub.http"

local bank = {}

local REFUSALS = { [402] = true, [422] = true }

--- Requests a payment's refund. The idempotency key is that of the payment, so a repeated call never pays twice.
--- The outcome is unknown after any status but a success or a refusal: a 409 or a 401 may follow an attempt that paid.
---@param server { url: string, key: string }
---@param payment string  the bank's id
---@param cents integer
---@return ("refunded"|"failed")? outcome  nil if it is unknown
function bank.refund(server, payment, cents)
  local response, err = http.request { url = server.url, step = "refund", retry_for = math.huge,
    headers = { Authorization = "Bearer " .. server.key, ["Idempotency-Key"] = "refund-" .. crypto.hex(payment) },
    json = { payment = payment, cents = cents } }
  if response and response.status // 100 == 2 then return "refunded" end
  if response and REFUSALS[response.status] then return "failed" end
  print("no outcome from the bank: " .. (response and "status " .. response.status or assert(err).code))
  return nil
end

return bank
