-- What the application layer adds to test clusters. The test and each of its nodes read this table.
local application_layer = require "phub.internal.application_layer"

---@class phub.testing.extension
---@field functions table<string, function>  of phub.testing
---@field cluster_methods table<string, function>
---@field node_methods table<string, function>
---@field checks table<string, fun(value: any): string|false>  by option of testing.cluster: what a wrong value should be
---@field complete_options fun(options: table): string?  returns a problem
---@field open fun(cluster: phub.testing.cluster)  before its first node starts
---@field before_start fun(node: phub.testing.node)
---@field after_setup fun(node: phub.testing.node)
---@field answer fun(cluster: phub.testing.cluster)  whenever the nodes have run for a while
---@field close fun(cluster: phub.testing.cluster)
---@field simulate fun()  on a simulated node, before its program
---@field extend_agent fun(agent: table, log: fun(line: string), halt: fun())  on every node
---@field name_of fun(value: table, metatable: table): string?  for an object that travels by its name
---@field find fun(name: string): table  that object on the other side

local function do_nothing() end

---@type phub.testing.extension
local HUBS_ALONE = {
  functions = {},
  cluster_methods = {},
  node_methods = {},
  checks = {},
  complete_options = do_nothing,
  open = do_nothing,
  before_start = do_nothing,
  after_setup = do_nothing,
  answer = do_nothing,
  close = do_nothing,
  simulate = do_nothing,
  extend_agent = do_nothing,
  name_of = do_nothing,
  find = function(name) error(name .. " needs the application layer") end,
}

---@type phub.testing.extension
local extension = application_layer.load "phub.app.testing" or HUBS_ALONE

return extension
