-- The border between hubs and the application layer, which lua_layers.lua checks. A name is a path below lua/phub
-- without ".lua".
local border = {}

-- The application layer is the folder `app`. These files forward its public names, and those that child specs store.
border.FORWARDERS = {
  actor = true, crypto = true, gateway = true, http = true, sql = true,
  ["actor/hidden_types"] = true, ["actor/types"] = true, ["limits/limiter"] = true,
}

-- The files of hubs that may load the application layer.
border.ENTRY_POINTS = { ["inspect/extension"] = true, ["command/init"] = true, ["testing/extension"] = true }

return border
