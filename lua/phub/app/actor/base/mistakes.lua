-- Errors for mistakes in a program that uses actors. Each names the program's line, and says what to write.
local program = require "phub.internal.program"
local schema = require "phub.internal.schema"
local sorted_keys = require "phub.internal.sorted_keys"
local spelling = require "phub.internal.spelling"
local unserved = require "phub.app.actor.base.unserved"

local mistakes = {}

--- "FILE:LINE: " of the nearest caller outside phub. Empty if tail calls have removed all of them.
---@return string
function mistakes.place()
  local place = program.place()
  return place and place .. ": " or ""
end

---@param format string
---@param ... any
function mistakes.raise(format, ...)
  unserved.forget()
  error(mistakes.place() .. format:format(...), 0)
end

local function advice(word, known, plural)
  local names = sorted_keys(known)
  local closest = type(word) == "string" and spelling.closest(word, known)
  if closest then return ("did you mean %s?"):format(closest) end
  return names[1] and ("the %s are %s"):format(plural, table.concat(names, ", ")) or "there are no " .. plural
end

---@param def phub.actor.definition
---@param method any
---@return string
function mistakes.no_method(def, method)
  return ("actor type %s has no method %s: %s")
    :format(def.name, schema.show(method), advice(method, def.methods, "methods"))
end

local DROPS = "an actor of type %s has got a message, which is dropped: an actor handles only calls, casts and timers"

--- For a message that an actor's process has got between its methods.
---@param def phub.actor.definition
---@param message any
function mistakes.warn_of_message(def, message)
  local tag = type(message) == "table" and message[1]
  if def.is_hidden or tag == "EXIT" or tag == "DOWN" then return end
  program.advise(def.place, DROPS, def.name)
end

--- Raises unless the options follow the rules.
---@param what string  that takes the options
---@param options any
---@param rules table<string, phub.schema.rule>
function mistakes.check_options(what, options, rules)
  if type(options) ~= "table" then
    mistakes.raise("%s: a table of options expected, got %s", what, schema.describe(options))
  end
  local key, message = schema.check(options, rules, schema.describe)
  if key == nil then return end
  if rules[key] then mistakes.raise("%s: option %s: %s", what, key, message) end
  mistakes.raise("%s: unknown option %s: %s", what, schema.show(key), advice(key, rules, "options"))
end

return mistakes
