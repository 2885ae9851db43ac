-- The border between hubs and the application layer in C, which layers.lua and lua_layers.lua check.
local border = {}

function border.is_application(path) return path:find "^lua/src/app/" ~= nil end

-- Code in core/ supports the application layer if it has one of these patterns outside comments.
border.SUPPORT_PATTERNS = {
  "exactly_once", "%f[%a]actor",
  '"hub/host/fields%.h"', '"hub/host/find%.h"', '"hub/host/once%.h"', '"hub/host/rows%.h"', '"hub/host/segment%.h"',
  '"hub/host/uptime%.h"',
}

-- The files of core/ that do so, apart from tests. New support belongs into the application layer.
border.CORE_SUPPORT = [[
  hub/base/fields.c hub/base/segment.c hub/base/spec.c hub/base/spec.h hub/children/child.c hub/children/child_state.c
  hub/children/durable.c hub/children/ending.c hub/children/last_callback.c hub/children/once.c hub/children/pin.c
  hub/children/rows.c hub/children/sleep.c hub/children/unattended.c hub/durable/blockage.c
  hub/durable/database/claim.c hub/durable/database/session.h hub/durable/store/copy.c hub/durable/store/eviction.c
  hub/durable/store/store.h hub/durable/value/keyed.h hub/find/scan.c hub/host/fields.h hub/host/once.h
  hub/host/rows.h hub/life/trial_function.c hub/mail/after_stop.c hub/mail/offer.c hub/members/uptime.h
  hub/moves/depart.c hub/requests/remove.c hub/requests/restart.c hub/requests/stop.c hub/storage/backup.c
  hub/storage/export.c hub/strategies/linearizable.c proc/link.c proc/proc.h storage/keys/key_index.h
  storage/keys/sealing.h
]]

return border
