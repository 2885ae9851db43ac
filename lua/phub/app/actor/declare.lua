-- Declares actor types. A type may be mentioned before its declaration, so that modules can need each other.
local added_fields = require "phub.app.actor.base.added_fields"
local callable = require "phub.internal.callable"
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local declared_objects = require "phub.internal.declared_objects"
local defaults = require "phub.app.actor.state.defaults"
local find_observers = require "phub.app.actor.base.find_observers"
local find_options = require "phub.app.find.options"
local helpers = require "phub.app.actor.base.helpers"
local history = require "phub.app.actor.observe.history"
local hub = require "phub.app.actor.base.hub"
local mistakes = require "phub.app.actor.base.mistakes"
local plans = require "phub.app.actor.base.plans"
local program = require "phub.internal.program"
local reference = require "phub.app.actor.reference"
local registry = require "phub.app.actor.base.registry"
local rows = require "phub.app.actor.state.rows"
local runner = require "phub.app.actor.hidden.runner"
local schema = require "phub.internal.schema"
local sources = require "phub.internal.sources"
local server = require "phub.app.actor.server"
local signature = require "phub.internal.signature"
local types = require "phub.app.actor.types"
local unserved = require "phub.app.actor.base.unserved"
require "phub.app.actor.hidden.erasures"
require "phub.app.actor.hidden.lease" -- any node may have to run these hidden types
require "phub.app.actor.hidden.unfinished_runs"
require "phub.app.actor.observe.old_history" -- answers phub state migrate
require "phub.app.actor.state.backfill" -- likewise

local declare = {}

---@class phub.actor.options
---@field state? table  what `self` is a copy of in a new actor
---@field defaults? table  fields that every actor gets wherever they are nil
---@field sleep_after? number  ms, default 60000
---@field state_version? integer  default 1
---@field migrate_state? fun(saved: table, from_version: integer): table?, any
---@field public public? table<string, string>  the signatures of the methods that the gateway offers
---@field view? fun(self: table, user: table?): any
---@field view_type? string  the type of the view, written as in a signature
---@field allow? fun(user: table, name: string, action: string, self: any): boolean?, phub.error?
---@field reads? string[]  the methods that only read, and run beside the others
---@field created_by? string[]  the only methods that create an actor
---@field rows? table<string, { keep?: integer }>  the actor's collections
---@field migrate_row? fun(collection: string, value: any, from_version: integer): any
---@field history? integer  how many of its last changes an actor keeps. 0 deletes those that it has kept
---@field presence? { grace?: number }  calls the methods joined(user) and left(user); grace in ms, default 5000
---@field index? string[][]
---@field lists? table<string, phub.find.list>

local MAX_TYPE, SLEEP_AFTER_MS = 64, 60000
local UNDECLARED = 'actor type %s is not declared: write actor("%s", { ... }), or load the file that does'
local MISPLACED = "%s is parameter %d of %s:%s, but parameter %d of its public signature. Arguments are passed by " ..
  "position, so list them in the same order in both, or rename the method's parameter"

local function is_type(value) return type(value) ~= "string" and 'a string such as "{ balance: integer }"' or nil end

local function is_names(list)
  local count = 0
  for _ in next, type(list) == "table" and list or {} do count = count + 1 end
  local is_valid = type(list) == "table"
  for i = 1, count do is_valid = is_valid and type(list[i]) == "string" end
  return not is_valid and "a list of names of methods" or nil
end

local function set_of(list)
  local set = {}
  for _, name in ipairs(list) do set[name] = true end
  return set
end

local RULES = {
  state = schema.table,
  defaults = schema.table,
  sleep_after = schema.number(1000, 1e12, true),
  state_version = schema.integer(1, 0xffffffff),
  migrate_state = schema.callable,
  public = schema.table,
  view = schema.callable,
  view_type = is_type,
  allow = schema.callable,
  reads = is_names,
  created_by = is_names,
  rows = schema.table,
  migrate_row = schema.callable,
  history = schema.integer(0, history.MAX_ENTRIES),
  presence = schema.table,
  index = schema.table,
  lists = schema.table,
}

-- The functions that every type has. They get the definition, followed by the caller's arguments.
---@type table<string, fun(def: phub.actor.definition, ...): ...>
local STATICS = {}

---@param name "find"|"count"
---@return fun(def: phub.actor.definition, query: any): any, phub.error?
local function query_function(name)
  return function(def, query)
    if query == def.class then mistakes.raise("call %s with a dot, as in Type.%s { where = ... }", name, name) end
    if query ~= nil and type(query) ~= "table" then
      mistakes.raise("%s: a table expected, got %s", name, type(query))
    end
    local find = require "phub.app.find"
    if context.current() then return find.step(name, def.name, query or {}) end
    find_observers.notify()
    return (name == "count" and find.count or find.page)(def.name, query or {})
  end
end

STATICS.find = query_function "find"

-- Likewise, but a method or constant of the same name replaces the function, and a field may have its name.
local DEFAULTS = { count = query_function "count" }

---@type table<string, phub.actor.definition>
local mentioned = {}

-- ---- The type's table

local function check_declared(def)
  if def.state then return end
  local advice = program.is_test and not hub.has_started and ". In a test, call actors inside node:run" or ""
  mistakes.raise(UNDECLARED .. advice, def.name, def.name)
end

local function refuse_clash(def, key)
  mistakes.raise("%s is both a field and a method of actor type %s: rename one of them", key, def.name)
end

-- Wallet:deposit(5) runs the method with the type as `self`, which shows at its first use of a field.
local function check_no_field(def, key)
  if not def.state or def.state[key] == nil then return end
  mistakes.raise('the type %s has no field %s: call methods on an actor, as in Type("name"):method(...)', def.name, key)
end

local function check_method(def, name, fn)
  if type(name) ~= "string" or not name:find "^[A-Za-z_][A-Za-z0-9_]*$" then
    mistakes.raise("the name of a method must be an identifier, got %s", schema.show(name))
  end
  if def.state[name] ~= nil then refuse_clash(def, name) end
  local first = debug.getlocal(fn, 1)
  if first and first ~= "self" and not first:find "^_" then
    mistakes.raise("define the method %s with a colon, as in function Type:%s(%s), or name its first parameter self",
      name, name, first)
  end
end

local function define(def, key, value)
  local is_method = type(value) == "function"
  check_declared(def)
  if STATICS[key] then mistakes.raise("every actor type has a function %s: choose another name", key) end
  if is_method then check_method(def, key, value) else check_no_field(def, key) end
  def.members[key] = is_method and helpers.wrap(key, value) or value
  plans.define(def, key, is_method and value or nil)
end

-- If the state has a field of the same name, any use but a call is the mistake that check_no_field reports.
local function bind_default(def, key)
  local function call(...) return DEFAULTS[key](def, ...) end
  if def.state[key] == nil then return call end
  local metatable = { __call = function(_, ...) return call(...) end }
  for event in ("add sub mul div idiv mod pow unm concat len lt le index newindex"):gmatch "%a+" do
    metatable["__" .. event] = function() check_no_field(def, key) end
  end
  return setmetatable({}, metatable)
end

local function new_class(def)
  local refer = reference.maker(def)
  return setmetatable({}, {
    __name = "phub.actor.type",
    __tostring = function() return def.name end,
    __newindex = function(_, key, value) define(def, key, value) end,
    __index = function(_, key)
      if DEFAULTS[key] and def.state and def.members[key] == nil then return bind_default(def, key) end
      if key == "tasks" and def.members.tasks == nil then return def.tasks end
      check_no_field(def, key)
      if not STATICS[key] then return def.members[key] end
      check_declared(def)
      return function(...) return STATICS[key](def, ...) end
    end,
    __call = function(_, name, options)
      check_declared(def)
      return refer(name, options)
    end,
  })
end

-- Messages and saves treat `self` as a plain table.
local function new_state_metatable(def)
  return core.transparent { __index = def.members, __newindex = function(self, key, value)
    if value ~= nil and def.methods[key] then refuse_clash(def, key) end
    rawset(self, key, value)
  end }
end

local function mention(name)
  if mentioned[name] then return mentioned[name] end
  if type(name) ~= "string" or #name > MAX_TYPE or not name:find "^[A-Za-z][A-Za-z0-9_-]*$" then
    mistakes.raise("the name of an actor type is a letter and up to %d more letters, digits, _ or -, got %s",
      MAX_TYPE - 1, schema.show(name))
  end
  ---@type table
  local def = { name = name, methods = {}, members = {}, tasks = {}, start = { "phub.actor.types", name },
    plans = {}, specs = setmetatable({}, { __mode = "v" }), place = mistakes.place() }
  def.class, def.metatable, mentioned[name] = new_class(def), new_state_metatable(def), def
  return def
end

-- ---- Declarations

local function check_public(what, public)
  for method, text in next, public do
    if type(method) ~= "string" then
      mistakes.raise('%s: public maps methods to signatures: write public = { deposit = "amount: integer" }', what)
    end
    if method == "view" then mistakes.raise('%s: "view" is the action of views: rename the public method', what) end
    local _, problem = signature.parse(text)
    if problem then mistakes.raise("%s: public.%s: %s", what, method, problem) end
  end
end

local function check_view_type(what, options)
  if not options.view then mistakes.raise("%s: view_type needs a view", what) end
  local _, problem = signature.parse_view(options.view_type)
  if problem then mistakes.raise("%s: view_type: %s", what, problem) end
end

local function check_presence(what, options)
  mistakes.check_options(what .. ": presence", options.presence, { grace = schema.number(0, 1e12, true) })
  if not options.view then mistakes.raise("%s: presence needs a view, which users can watch", what) end
  local readers = set_of(options.reads or {})
  if readers.joined or readers.left then mistakes.raise("%s: with presence, joined and left are no readers", what) end
end

local function copy_option(what, option, fields)
  local copy, err = core.copy(fields, option)
  if not copy then mistakes.raise("%s: the %s cannot be saved: %s", what, option, err.message) end
  return copy
end

-- The elements of a list would be stored in every actor.
---@param what string
---@param values table
local function check_defaults(what, values)
  for field in next, values do
    if type(field) ~= "string" then
      mistakes.raise("%s: option defaults: values by the names of their fields expected, as in { tags = {} }", what)
    end
  end
end

-- The parameters of a callable table are unknown, so it gets all arguments.
local function takes_state(allow)
  if type(allow) ~= "function" then return allow ~= nil end
  return debug.getinfo(allow, "u").nparams > 3
end

-- A test may load its file of actors again, as long as no actors run in the test's own Lua state.
local function is_reloaded(def) return program.is_test and not hub.has_started and def.place == mistakes.place() end

---@param name string
---@param options phub.actor.options
---@return table class
function declare.new(name, options)
  local what, earlier = "actor type " .. tostring(name), registry.get(name)
  if earlier and is_reloaded(earlier) then
    mentioned[name] = nil
  elseif earlier then
    mistakes.raise('%s is already declared at %swrite actor("%s") to refer to it', what, earlier.place, name)
  end
  mistakes.check_options(what, options, RULES)
  check_public(what, options.public or {})
  if options.rows then rows.check_option(what, options.rows) end
  if options.defaults then check_defaults(what, options.defaults) end
  if options.view_type then check_view_type(what, options) end
  if options.presence then check_presence(what, options) end
  local problem = find_options.check(options)
  if problem then mistakes.raise("%s: %s", what, problem) end
  local state = copy_option(what, "state", options.state or {})
  local state_fields = {}
  for field in next, state do
    if type(field) == "string" then table.insert(state_fields, field) end
  end
  table.sort(state_fields)
  local default_values = options.defaults and copy_option(what, "defaults", options.defaults)
  if default_values then defaults.fill(default_values, state) end
  local refusal = hub.has_started and added_fields.refusal { name = name, state_version = options.state_version or 1,
    state_fields = state_fields, defaults = default_values }
  if refusal then mistakes.raise("%s", refusal) end
  local def = mention(name)
  def.state_fields = state_fields
  for option, value in next, options do def[option] = callable.to_function(value) end
  if def.migrate_row and not def.migrate_state then def.migrate_state = function(saved) return saved end end
  if def.history == 0 then
    def.history = nil
    def.drops_history = true
  end
  def.state, def.place = state, mistakes.place()
  def.declarer = program.caller()
  unserved.note(def.declarer)
  def.sources = sources.read(def.declarer)
  def.defaults = default_values
  def.mark_view = def.view_type and declared_objects.marker(assert(signature.parse_view(def.view_type)).shape)
  def.allow_takes_state = takes_state(options.allow)
  def.readers, def.creators = def.reads and set_of(def.reads), def.created_by and set_of(def.created_by)
  def.state_version, def.sleep_after = options.state_version or 1, options.sleep_after or SLEEP_AFTER_MS
  local module = server.module(def)
  types[name] = function() return hub.start_child(module) end
  runner.declare(def)
  registry.add(def)
  if hub.has_started then hub.add_type(def) end
  return def.class
end

--- Once the hub has started, a type that is not declared is a mistake.
---@param name string
---@return table class
function declare.lookup(name)
  if hub.has_started and not registry.get(name) then mistakes.raise(UNDECLARED, name, name) end
  return mention(name).class
end

local function check_methods(def, option, methods)
  for method in next, methods or {} do
    if not def.methods[method] then error(def.place .. option .. ": " .. mistakes.no_method(def, method), 0) end
  end
end

-- The names may differ, but one that both sides have must mean the same argument.
---@param def phub.actor.definition
---@param method string
local function check_parameter_order(def, method)
  local fn = def.methods[method]
  local positions = {}
  for i = 2, debug.getinfo(fn, "u").nparams do positions[debug.getlocal(fn, i) or i] = i - 1 end
  for listed, param in ipairs((assert(signature.parse(def.public[method])))) do
    local position = positions[param.name]
    if position and position ~= listed then
      error(program.place_of(fn) .. ": " .. MISPLACED:format(param.name, position, def.name, method, listed), 0)
    end
  end
end

--- Checks what can be known only when the program has defined all its types and methods.
function declare.check_complete()
  for name, def in next, mentioned do
    if not def.state then core.log("warn", def.place .. UNDECLARED:format(name, name)) end
    check_methods(def, "public", def.public)
    for method in next, def.public or {} do check_parameter_order(def, method) end
    check_methods(def, "reads", def.readers)
    check_methods(def, "created_by", def.creators)
    check_methods(def, "presence", def.presence and { joined = true, left = true })
    for method in next, def.readers and def.creators or {} do
      if def.readers[method] then error(("%screated_by: %s is a reader"):format(def.place, method), 0) end
    end
  end
end

return declare
