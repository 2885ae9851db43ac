-- The problem of a certificate that is about to expire. core/net/tls/expiry.c has the rule.
local core = require "phub.core"
local timestamp = require "phub.internal.timestamp"

local certificates = {}

---@type phub.problem.kind
certificates.certificate_expires = {
  name = "certificate_expires", severity = "warning", allows_stop = true,
  advice = "Replace the files of `tls`, which needs no restart. Remove a CA that is no longer needed. " ..
    "Open links outlast a certificate, but new ones fail.",
  find = function(facts, report)
    if not facts.is_first_hub then return end
    local _, seconds, subject, is_ca = core.certificate_expiry()
    if not seconds then return end
    local verb = seconds * 1000 > core.wall() and "expires" or "has expired"
    report { text = ("uses the %s %s, which %s at %s"):format(
      is_ca and "CA" or "certificate", subject, verb, timestamp.utc(seconds * 1000)) }
  end,
}

return certificates
