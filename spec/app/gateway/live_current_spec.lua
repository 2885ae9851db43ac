-- A new watch begins with what a GET returns, and an open one ends up there: through commits, moves and restarts that
-- change a setting. No digest of the code covers that setting.
local folders = require "spec.support.folders"
local phub = require "phub"
local size = require "spec.support.size"
local testing = require "phub.testing"

local PROGRAM = [[
  local actor = require "phub.actor"
  local tax = dofile(%q)
  local Ticket = actor("ticket", {})
  function Ticket:file() self.is_open = true end
  for kind, rows in pairs { shop = { prices = {} }, stall = false } do
    local Type = actor(kind, {
      state = { price = 100 }, rows = rows or nil, sleep_after = 20000,
      reads = { "gross", "mine", "slow", "found", "counted" },
      public = { gross = "", mine = "", slow = "", found = "", counted = "" },
      allow = function(user, _, _, _) return user.sub ~= "eve" end,
      view = function(self) return self.price .. "+" .. tax end,
    })
    function Type:set(price)
      if rows then actor.rows "prices":put("lamp", price) else self.price = price end
    end
    function Type:gross() return (rows and actor.rows "prices":get "lamp" or self.price) .. "+" .. tax end
    function Type:mine() return actor.caller() .. ":" .. self:gross() end
    function Type:slow()
      require "phub.process".sleep(700)
      return self:gross()
    end
    function Type.found() return #assert(Ticket.find {}) end
    function Type.counted() return (assert(Ticket.count {})) end
  end
  local Desk = actor("desk", { view = function() return (assert(Ticket.count {})) end })
  function Desk:open() self.is_open = true end
]]
local USERS, ACTORS = { "ann", "bob" }, { "shop/1", "shop/2", "shop/3", "shop/4", "stall/1" }

local function pick(list) return list[math.random(#list)] end

-- Returns the program's file, and the function that changes the setting for the nodes that start later.
local function new_program()
  local folder = folders.new()
  local function set_tax(tax) folders.write(folder .. "/tax.lua", "return " .. tax) end
  set_tax(0)
  folders.write(folder .. "/app.lua", PROGRAM:format(folder .. "/tax.lua"))
  return folder .. "/app.lua", set_tax
end

-- With its key, the call is sent again if the actor's node has just been killed.
local function call(node, path, method, value)
  local key = ("%016x"):format(math.random(0))
  node:run(function()
    local kind, name = path:match "(%w+)/(%w+)"
    local ref = phub.actor(kind)(name, { timeout = 60000, key = key })
    _G.assert(ref[method](ref, value))
  end)
end

local function get(node, target, user)
  return node:request { path = "/" .. target:gsub("^/", ""), user = user, backend = not user or nil }.json
end

-- A client's watch, which reconnects when its node has stopped.
local function follow(page)
  for _, message in ipairs(page.watch and page.watch:take() or {}) do
    if not message.missed then page.shown = message.view end
  end
  if page.watch and page.watch.is_open then return end
  page.watch = assert(page.node:watch { actor = page.target, user = page.user })
end

local function new_page(node, target, user)
  local page = { node = node, target = target, user = user }
  follow(page)
  return page
end

local function expect_current(cluster, pages)
  cluster:sleep(15000)
  for _, page in ipairs(pages) do
    local expected = assert(get(page.node, page.target, page.user))
    local later <close> = assert(page.node:watch { actor = page.target, user = page.user })
    assert.equal(expected, later:next().view, "a new watch of " .. page.target)
    follow(page)
    assert.equal(expected, page.shown, "an open watch of " .. page.target)
  end
end

describe("watches", function()
  after_each(folders.remove)

  for name, storage in pairs { directories = false, PostgreSQL = "postgresql://simulated/phub" } do
    it("end up at what a GET returns, after random commits and restarts with " .. name, function()
      testing.seeds(size(2, 30), function(seed)
        local file, set_tax = new_program()
        local delays = { network = 1 + seed % 3 * 10, sync = seed % 4 * 3 }
        local cluster <close> = testing.cluster { actors = { file, storage = storage or nil }, delays = delays }
        local pages, order = {}, { 1, 2, 3 }
        local function use_cluster()
          for _ = 1, math.random(4, 8) do
            local path, node, reader = pick(ACTORS), pick(cluster), pick { "gross", "gross", "mine", "slow", false }
            if math.random(5) == 1 then call(node, path, "set", math.random(1000)) end
            table.insert(pages, new_page(node, reader and ("/%s/%s"):format(path, reader) or path, pick(USERS)))
            cluster:sleep(pick { 0, 0, 100, 1000, 25000 })
          end
        end
        for _, path in ipairs(ACTORS) do call(cluster[1], path, "set", 1) end
        for tax = 1, 2 do
          set_tax(tax)
          table.insert(order, table.remove(order, math.random(3)))
          for _, number in ipairs(order) do
            use_cluster()
            if math.random(3) == 1 then
              cluster[number]:kill()
              cluster[number]:start()
            else
              cluster:deploy(file, { nodes = { number } })
            end
            cluster:sleep(pick { 0, 15000 })
            for _, page in ipairs(pages) do
              if page.node.number == number then page.watch = nil end
              follow(page)
            end
          end
          cluster:sleep(15000)
          expect_current(cluster, pages)
        end
        assert.not_matches("traceback", cluster:log())
      end, (require "spec.support.seed"))
    end)
  end

  it("follow an actor to a new node with another setting, although no node leaves", function()
    local file, set_tax = new_program()
    local cluster <close> = testing.cluster { actors = file }
    local pages, changed = {}, 0
    for i = 1, 16 do
      call(cluster[1], "shop/" .. i, "set", i)
      pages[i] = new_page(cluster[1], ("/shop/%d/gross"):format(i), "ann")
    end
    cluster:sleep(1000)
    set_tax(1)
    cluster:add()
    expect_current(cluster, pages)
    for _, page in ipairs(pages) do changed = changed + tonumber(page.shown:sub(-1)) end
    assert.is_true(changed > 0)
  end)

  for _, rehearse in ipairs { true, false } do
    it("begin with the latest find or count, with " .. (rehearse and "a warning" or "no warning"), function()
      local cluster <close> = testing.cluster { actors = (new_program()), rehearse = rehearse }
      local function warnings() return select(2, cluster:log():gsub("app.lua:%d+: [^\n]* runs a find", "")) end
      for _, path in ipairs { "shop/1", "stall/1" } do call(cluster[1], path, "set", 1) end
      call(cluster[1], "desk/1", "open")
      local targets = { "/shop/1/found", "/shop/1/counted", "/stall/1/found", "/stall/1/counted", "desk/1" }
      for _, target in ipairs(targets) do assert.equal(0, get(cluster[1], target)) end
      assert.equal(0, warnings())
      for tickets = 1, 2 do
        call(cluster[1], "ticket/" .. tickets, "file")
        for _, node in ipairs(cluster) do
          for _, target in ipairs(targets) do
            assert.equal(tickets, assert(node:watch { actor = target, backend = true }):next().view, target)
          end
        end
      end
      assert.equal(rehearse and #cluster * #targets or 0, warnings())
    end)
  end
end)
