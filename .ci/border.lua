-- The border between hubs and the application layer, which lua_layers.lua checks. A name is a path below lua/phub
-- without ".lua", and stands for a file, a folder, or both.
local border = {}

-- The application layer. All other files belong to hubs, and may not use these.
border.APPLICATION = {
  "limits", "once", "http", "find", "crypto", "rows", "cron", "trace", "sql", "actor", "gateway", "operator",
  "app/in_use", "app/replaced_types",

  "testing/actors", "testing/declarations", "testing/deploy", "testing/gateway", "testing/history", "testing/http",
  "testing/main_chunk", "testing/shrink", "testing/simulation", "testing/sql", "testing/watch", "app/testing",

  "command/abandon", "command/check", "command/each", "command/find", "command/history", "command/index", "command/new",
  "command/serve", "command/simulate", "command/suspended", "command/types",
  "command/archive/changes", "command/console/dev", "command/console/writes", "command/restore/actors",
  "command/restore/pending", "command/restore/wanted", "command/state/migrate", "command/state/rows",
  "command/base/actor_ids", "command/base/conditions", "command/base/misses", "command/base/pages",
  "command/base/stored_actors", "command/base/csv", "command/base/method", "app/command",
}

-- The files of hubs that may load the application layer.
border.ENTRY_POINTS = { ["inspect/extension"] = true, ["command/init"] = true, ["testing/extension"] = true }

-- The modules of the application layer that other files of hubs still use. This list may only shrink.
border.CROSSINGS = {}

return border
