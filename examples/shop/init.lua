-- The children of a shop. Each one starts with the first message that it gets. See doc/exactly_once.md.
local shop = { HUB = "shop", PRICE = 10, HOLD_MS = 15 * 60 * 1000 }

---@param kind "wallet"|"stock"|"order"
---@param name string
---@return phub.hub_child_spec
function shop.spec(kind, name)
  return { id = kind .. ":" .. name, start = { "shop." .. kind, "start" }, durable = true, exactly_once = true }
end

return shop
