-- Makes the constructors of the strategies that come with phub.
--
-- A constructor is a callable table and a strategy itself, with the default options. Calling it
-- never fails: options are kept as given and checked by `phub.start_link`. What options there are
-- is declared beside the strategy's code, in core/hub/strategies/.
local core = require "phub.core"
local program = require "phub.internal.program"
local processhub_names = require "phub.internal.processhub_names"
local schema = require "phub.internal.schema"
local methods = require "phub.strategy.methods"
local sorted_keys = require "phub.internal.sorted_keys"

local builtin = {}

-- Weak keys: which tables are strategies of phub's own, and the rules for their options.
local definitions = setmetatable({}, { __mode = "k" })

-- A strategy has its methods from here, and is plain data: it can be sent, and a copy has no methods.
local of_strategies = {
  __index = function(strategy, field) return definitions[strategy].methods[field] end,
  __call = function(strategy, options) return definitions[strategy].make(options) end,
}
core.object(0, of_strategies)

local function with_defaults(given, defaults)
  if given == nil then given = {} end
  if type(given) ~= "table" or program.is_phub_module(given) then return given end -- `wrong` refuses these
  local options = {}
  for name, value in pairs(defaults) do
    options[name] = value
  end
  for name, value in next, given do
    options[name] = value
  end
  return options
end

---@class phub.strategy.definition
---@field methods? table<string, function>  as each strategy has them: see methods.lua
---@field make? fun(options: any): phub.strategy
---@field kind string
---@field name string
---@field version? integer
---@field defaults? table<string, any>
---@field rules? table<string, fun(value: any): string?>
---@field required? string[]  options without a default
---@field single? boolean  see ph_distribution in core/hub/host/strategy.h
---@field guided? boolean  likewise
---@field own? table<string, fun(value: any): string?>  rules for options that each node has for itself

-- The rule for an option of the core's, by its type.
local rule_of = {
  boolean = function() return schema.boolean end,
  ms = function() return schema.ms end,
  number = function(option) return schema.number(option.least, option.most) end,
  word = function(option) return schema.one_of(table.unpack(option.words)) end,
  count = function(option)
    local rule = schema.integer(option.least, option.most)
    return option.words and schema.either(rule, schema.one_of(table.unpack(option.words))) or rule
  end,
}

-- nil: unlimited, or it has to be given.
local function default_of(option)
  local value = option.default
  if option.name == "handover" then return nil end -- each module decides, by its callbacks
  if option.name == "initial_cluster_size" then return nil end -- without it, `join` decides
  if option.type == "boolean" then return value ~= 0 end
  if option.type == "word" then return option.words[value + 1] end
  if option.type == "number" and value == math.huge then return nil end
  if value ~= value then return nil end
  return math.tointeger(value) or value
end

local of_core = {}
for _, strategy in ipairs(core.strategies()) do
  local definition = { kind = strategy.kind, name = strategy.name, version = strategy.version,
    single = strategy.single, guided = strategy.guided, defaults = {}, rules = {}, required = {} }
  for _, option in ipairs(strategy.options) do
    definition.rules[option.name] = rule_of[option.type](option)
    definition.defaults[option.name] = default_of(option)
    if option.default ~= option.default then table.insert(definition.required, option.name) end
  end
  of_core[strategy.kind .. "." .. strategy.name] = definition
end

-- The strategy as which a method of this definition was called. A table of the user's own may have inherited the method:
-- then those of its options count that the strategy knows, and its field `handover`.
local function called_as(definition, make, self)
  if definitions[self] == definition then return self end
  if type(self) ~= "table" or type(self.options) ~= "table" then return end
  local options = {}
  for name in pairs(definition.rules) do options[name] = self.options[name] end
  if definition.rules.handover and type(self.handover) == "boolean" then options.handover = self.handover end
  return make(options)
end

-- `fn(strategy, hub, ...)` as a method: with a strategy as hubs tell it to each other, and a hub that runs.
local function method(definition, make, name, fn)
  return function(self, hub, ...)
    local strategy = called_as(definition, make, self)
    local message, option = ("a strategy expected, as in %s:%s(hub, ...)"):format(definition.name, name), nil
    if strategy then message, option = builtin.wrong(strategy) end
    if message then
      message = option and option .. ": " .. message or message
      error(("calling '%s' on bad self (%s)"):format(name, message), 2)
    end
    local alive, err = schema.hub(name, hub)
    if not alive then return nil, err end
    return fn({ kind = definition.kind, name = definition.name, version = strategy.version,
      options = builtin.shared(strategy) }, hub, ...)
  end
end

--- A constructor. Of a strategy that the core has, `kind` and `name` are enough.
---@param definition phub.strategy.definition
---@return table  a `phub.strategy`
function builtin.define(definition)
  local own, answers, defaults = definition.own or {}, {}, definition.defaults or {}
  definition = of_core[definition.kind .. "." .. definition.name] or definition
  definition.own = own
  definition.methods = answers
  definition.defaults = definition.defaults or {}
  definition.rules = definition.rules or {}
  definition.required = definition.required or {}
  for name, value in pairs(defaults) do definition.defaults[name] = value end
  for name, rule in pairs(own) do definition.rules[name] = rule end
  local function make(options)
    local strategy = { kind = definition.kind, name = definition.name, version = definition.version or 1,
      options = with_defaults(options, definition.defaults) }
    definitions[strategy] = definition
    return setmetatable(strategy, of_strategies)
  end
  definition.make = make
  for name, fn in pairs(methods[definition.kind]) do answers[name] = method(definition, make, name, fn) end
  return make()
end

--- The constructors of a kind: those given, and one for each other strategy that the core has. Any other name raises:
--- with nil a hub would go by the default strategy.
---@param kind string
---@param described table<string, table>  by name
---@return table<string, table>
function builtin.kind(kind, described)
  for _, definition in pairs(of_core) do
    if definition.kind == kind and not described[definition.name] then
      described[definition.name] = builtin.define(definition)
    end
  end
  local names = sorted_keys(described)
  return setmetatable(described, {
    __index = function(_, name)
      error(("phub.strategy.%s has no %s, only %s"):format(kind, schema.show(name), table.concat(names, ", ")), 2)
    end,
  })
end

--- What is wrong with the options of a strategy made here: a message, and which option; or nothing.
---@param strategy phub.strategy
---@return string? message
---@return string? option  nil: all of them
function builtin.wrong(strategy)
  local definition, options = definitions[strategy], strategy.options
  for name, fn in pairs(definition.methods) do
    if strategy[name] ~= fn then return "a strategy with a method of your own is a table of your own", name end
  end
  if type(options) ~= "table" then return "options are a table, got " .. schema.show(options) end
  local key, message = schema.check(options, definition.rules)
  if key ~= nil then return processhub_names.message_for(definition.rules, key, message), tostring(key) end
  for _, name in ipairs(definition.required) do
    if options[name] == nil then return "missing", name end
  end
end

--- Its options without those that each node has for itself.
---@param strategy phub.strategy
---@return table<string, any>
function builtin.shared(strategy)
  local options, of_node = {}, definitions[strategy].own
  for name, value in next, strategy.options do
    if not of_node[name] then options[name] = value end
  end
  return options
end

--- The definition behind a strategy made here; nil for any other value.
---@return phub.strategy.definition?
function builtin.definition(strategy)
  return definitions[strategy]
end

return builtin
