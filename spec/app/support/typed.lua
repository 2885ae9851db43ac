-- An application that uses every kind of type.
local actor = require "phub.actor"
local json = require "phub.json"

local Cart = actor("cart", {
  state = { items = {}, total = 0 },
  reads = { "peek", "read", "share" },
  public = {
    add = "items: { sku: string, count: integer, tags: string[]? }[], note: string? -> integer",
    peek = [[grid: integer[][]?, scores: { [string]: number }?, at: { x: integer, on?: boolean, }?, rest: any[]?]],
    first = "-> { sku: string }?",
    share = "with: name?, others: name[]? -> name",
    clear = "",
    give = "value: any? -> { ids: integer[], names: { [string]: string }? }",
    read = "value: any? -> integer",
    show = "value: any",
  },
  view = function(self) return self.shown or { total = self.total } end,
  view_type = "{ total: integer }",
  allow = function() return true end,
  lists = { large = { params = "from: integer", query = function() return {} end } },
})

function Cart:add(items, note)
  if note == "refuse" then return nil, "closed" end
  for _, item in ipairs(items) do
    table.insert(self.items, item)
    self:grow(item.count)
  end
  self.note = note
  return self.total
end

---@param by integer  a description, which is not a part of the type
function Cart:grow(by) self.total = self.total + by end

function Cart.peek(_, grid, scores, at, rest) return json.encode(grid or scores or at or rest) end
function Cart:first() return self.items[1] and { sku = self.items[1].sku } end
function Cart:clear() self.task = actor.task("refill", 3) end
function Cart.give(_, value) return value end
function Cart.read(_, value) return value end
function Cart.share(_, with, others) return with or others[1] end
function Cart:show(value) self.shown = value end

---@param count integer
function Cart.tasks.refill(cart, count) assert(cart:grow(count)) end

---@param sku string: a colon may begin the description
---@param tags? string[]
function Cart.tasks.async(cart, sku, tags) assert(cart:add { { sku = sku, count = 1, tags = tags } }) end

-- Its names mean something to Lua, LuaLS, TypeScript or phub.
local Odd = actor("odd-one", { public = { new = "end: integer, private: { package: string }?" } })

function Odd:new(last)
  self.count = (self.count or 0) + last
  self.tasks = { "a" }
  self.find = "text"
end
function Odd:private(...) self.rest = { ... } end
