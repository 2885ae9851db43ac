-- The program of the samples of a hub without a quorum strategy. Its children are books that take orders.
-- Do not change these files.
--
-- single/   One node, which was stopped.
-- stopped/  Three nodes, which were stopped in turn.
-- killed/   Three nodes, which were killed at once.
-- forked/   The same during a partition of node 1 from nodes 2 and 3. Both sides have taken orders, each has begun a book
--           of its own, and the larger side has stopped the disputed books.
-- merged/   The same after that partition has healed. The table `discarded` has the states that were dropped.
--
-- Each line of orders.txt names a book and an acknowledged order. That of merged/ has the orders that 0.9.0 has kept.
-- The closed books were stopped before any partition. The child "game" was saved with one table in two places.
local phub = require "phub"
local testing = require "phub.testing"

local books = {
  HUB = "books",
  KINDS = { "durable", "sleeping", "merging", "saving", "disputed" },
  COUNT = 4, -- of each kind
  WRITTEN_AT = 1764072000000,
}

local function take(orders, order)
  if order ~= "list" then orders[order] = true end
  return orders
end

local function define(name, server)
  function server.start() return phub.gen_server.start_link(server) end
  package.loaded[name] = server
end

local function define_servers()
  local function new_orders() return {} end
  define("book", { init = new_orders, handle_call = take })

  define("merging_book", {
    init = new_orders,
    handle_call = take,
    alter_handover_state = function(orders, others)
      for order in pairs(others) do orders[order] = true end
      return orders
    end,
  })

  define("saving_book", {
    init = function() return phub.process.saved() or {} end,
    handle_call = function(orders, order)
      if order ~= "list" then assert(phub.process.save(take(orders, order))) end
      return orders
    end,
  })

  define("game", {
    init = function() return { seats = {}, by_name = {} } end,
    handle_call = function(game, message)
      if message.join then
        local player = { name = message.join, points = 0 }
        table.insert(game.seats, player)
        game.by_name[player.name] = player
      end
      local scorer = game.by_name[message.score]
      if scorer then scorer.points = scorer.points + 10 end
      return game
    end,
  })
end

local function serve(folder)
  define_servers()
  _G.losses = {}
  local function note(loss) table.insert(_G.losses, loss) end
  assert(phub.start_link {
    hub_id = "books",
    storage = folder .. "/" .. phub.node.self():match "%d+",
    hooks = { [phub.hook.state_lost] = { { id = "note", fn = note } } },
  })
end

--- Starts the nodes. Node n has the directory FOLDER/n, and lists its reports of losses in the global `losses`.
function books.cluster(folder, size, time)
  return testing.cluster { nodes = size, seed = 1, time = time, setup = function() serve(folder) end }
end

local MODULES = { merging = "merging_book", saving = "saving_book", game = "game" }

--- An id is a kind, and perhaps a number.
function books.spec(id)
  local kind = id:match "%a+"
  return {
    id = id,
    start = { MODULES[kind] or "book", "start" },
    durable = kind ~= "saving" or nil,
    sleep_after = kind == "sleeping" and 1000 or nil,
  }
end

return books
