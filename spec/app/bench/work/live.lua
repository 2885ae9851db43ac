-- The same 20 comments as a view of the state, and as a page of rows.
local actor = require "phub.actor"

local PAGE = 20

local function allow() return true end

local function comment(number) return { number = number, author = "ann", text = ("word "):rep(12) } end

local Viewed = actor("viewed", {
  state = { page = {} }, public = { post = "number: integer" }, allow = allow,
  view = function(self) return self.page end,
})

function Viewed:post(number)
  table.insert(self.page, comment(number))
  if #self.page > PAGE then table.remove(self.page, 1) end
end

local function declare_paged(name, rule)
  local Paged = actor(name, {
    state = { banned = {} }, rows = { comments = {} }, reads = { "page", "own_page" }, allow = rule,
    public = { post = "number: integer", page = "", own_page = "" },
  })
  function Paged.post(_, number) actor.rows "comments":append(comment(number)) end
  function Paged.page() return (actor.rows "comments":list { last = PAGE }) end
  function Paged:own_page() return actor.caller() and self:page() end
end

declare_paged("paged", allow)
declare_paged("guarded", function(user, _, _, self) return not self.banned[user.sub] end)
