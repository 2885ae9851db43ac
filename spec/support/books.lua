-- Order books for specs in simulated clusters, which save in each of the possible ways.
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local books = { losses = {} }

local function take_order(state, order)
  if order ~= "list" then state.orders[order] = true end
  return state.orders
end

local function init() return { orders = {} } end

local MODULES = {
  durable = { init = init, handle_call = take_order },
  plain = { init = init, handle_call = take_order },
  ["durable with handover callbacks"] = {
    init = init,
    handle_call = take_order,
    prepare_handover_state = function(state) return state.orders end,
    alter_handover_state = function(_, orders) return { orders = orders } end,
  },
  -- It has no register until its first order.
  ["process.save"] = {
    init = init,
    handle_call = function(_, order)
      if order == "greet" then return {} end
      local orders = process.saved() or {}
      if order ~= "list" then orders[order] = true end
      assert(process.save(orders))
      return orders
    end,
  },
}

function books.start(kind) return gen_server.start_link(MODULES[kind]) end

function books.spec(id, kind)
  return { id = id, start = { "spec.support.books", "start", { kind } }, durable = kind:find "^durable" and true }
end

--- Starts the hub "h". `strategy` is the name and the options of a quorum strategy, and `folder` has all storages.
--- `observer` is the name of a node.
function books.start_hub(options)
  local function note(loss) table.insert(books.losses, loss.child_id or "any") end
  local strategy, runs_children = options.strategy, phub.node.self() ~= options.observer
  assert(phub.start_link {
    hub_id = "h",
    storage = runs_children and options.folder and options.folder .. "/" .. phub.node.self() or nil,
    founding_size = options.founding_size,
    runs_children = runs_children,
    partition_tolerance_strategy = strategy and phub.strategy.partition_tolerance[strategy[1]](strategy[2]),
    hooks = { [phub.hook.state_lost] = { { id = "note", fn = note } } },
  })
end

--- Returns the book's orders, or false and the error as a text.
function books.order(id, kind, order, timeout)
  local orders, err = phub.call("h", books.spec(id, kind), order, timeout)
  return orders or false, err and tostring(err)
end

function books.fetch(id) assert(phub.migrate_child("h", id, phub.node.self())) end

function books.forget(name) assert(phub.node.forget(name)) end

--- In the test: the ids of the children whose loss some running node has reported.
function books.reported_losses(nodes)
  local all = {}
  for _, node in ipairs(nodes) do
    local losses = node:run(function() return require "spec.support.books".losses end)
    table.move(losses, 1, #losses, #all + 1, all)
  end
  return all
end

--- In the test: runs one of the functions above on a node.
function books.on(node, name, ...)
  return node:run(function(...) return require "spec.support.books"[name](...) end, ...)
end

return books
