-- The program of the samples in this folder. Each is a storage with an actor that is suspended after several requests.
--
--   lua5.4 -e 'require "spec.app.samples.storage-actors".write "FOLDER"'     with the release that is to write one
local sample = { is_fixed = false, sent = {} }

package.loaded["phub.app.http.transport"] = { send = function(request)
  table.insert(sample.sent, request.url)
  if request.url:find "mail" and not sample.is_fixed then return nil, "timeout", "no response" end
  return { status = 200, headers = {}, body = request.url }
end }
package.loaded["phub.http.transport"] = package.loaded["phub.app.http.transport"] -- up to 0.9.0

local actor = require "phub.actor"
local http = require "phub.http"

local Ledger = actor("ledger", {})
function Ledger:book(names) self.names = names end

local Order = actor("order", {})

-- The fixed version makes other requests to the same hosts, which 0.3.0 does not tell apart.
function Order:pay()
  local version = sample.is_fixed and "/v2" or "/v1"
  local names = { "e", "d", "c", "b", "a", "ff", "g", "h" }
  table.sort(names, function(a, b) return #a < #b end)
  Ledger "main":book(names)
  actor.step("note", function() self.noted = true end)
  local charge = http.request { url = "https://bank.test" .. version, body = version }
  local login = http.request { url = "https://shop.test" .. version, step = sample.is_fixed and "login" or nil }
  local mail = assert(http.request { url = "https://mail.test" .. version, body = "" })
  return { charge = charge.body, login = login.body, mail = mail.body, noted = self.noted }
end

function sample.pay(ms) return Order(1, { key = "payment", timeout = ms }):pay() end

function sample.write(folder)
  local hub = actor.start { storage = folder }
  sample.pay(3000)
  hub:stop()
end

return sample
