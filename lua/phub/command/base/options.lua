-- The words of a command line: options by name, and the others in their order.
local secrets = require "phub.internal.secrets"

local options = {}

---@class phub.command.option
---@field value? string  what its value is called in the help; nil: it has none
---@field help string
---@field several? boolean  it may stand there more than once: its values are a list
---@field takes_rest? boolean  its value is a list, to which all later arguments belong
---@field check_rest? fun(word: string): string?  finds a mistake in one of those, unless it follows `--`

---@class phub.command.declared
---@field options? table<string, phub.command.option>
---@field arguments? string  as the help shows them
---@field least? integer  how many arguments there must be, default 0
---@field most? integer  default `least`
---@field check? fun(given: table): string?  finds other mistakes, before the command connects to a node

--- As it is written: options of one letter have one dash.
---@param name string
---@return string
function options.written(name) return (#name == 1 and "-" or "--") .. name end

-- "--name=value", "--name", "-nvalue" or "-n": the name, and the value if there is one.
local function split(word)
  if word:sub(2, 2) ~= "-" then return word:sub(2, 2), word:match "^..(.+)$" end
  local name, value = word:match "^%-%-([^=]*)=(.*)$"
  return name or word:sub(3), value
end

local function take_option(word, declared, next_word)
  local name, value = split(word == "-h" and "--help" or word)
  local option, written = declared[name], options.written(name)
  if not option then return nil, ("there is no option %s"):format(written) end
  if not option.value then
    if value then return nil, ("%s takes no value"):format(written) end
    return name, true
  end
  value = value or next_word()
  if not value then return nil, ("%s needs a value: %s"):format(written, option.value) end
  return name, value
end

local function keep(found, name, value, option)
  if not option.several and not option.takes_rest then
    found[name] = value
  else
    found[name] = found[name] or {}
    table.insert(found[name], value)
  end
end

--- Takes the words apart. Behind `--` there are arguments only.
---@param words string[]
---@param command phub.command.declared
---@return { [string]: any, [integer]: string }?  options by name, arguments by place
---@return string? problem
function options.parse(words, command)
  local found, at, over = {}, 0, false
  local arguments = found
  local check_rest
  local function next_word()
    at = at + 1
    return words[at]
  end
  for word in next_word do
    if word == "--" and not over then
      over = true
    elseif word:find "^%-%D" and not over then -- a negative number is an argument
      local name, value = take_option(word, command.options or {}, next_word)
      if not name then return nil, value end
      local option = command.options[name]
      if option.takes_rest and found[name] and not option.several then
        return nil, options.written(name) .. " is given twice"
      end
      keep(found, name, value, option)
      if option.takes_rest then
        arguments = found[name]
        check_rest = option.check_rest
      end
    else
      local mistake = check_rest and not over and check_rest(word)
      if mistake then return nil, mistake end
      arguments[#arguments + 1] = word
    end
  end
  local least = command.least or 0
  if found.help then return found end
  if #found < least then return nil, ("too few arguments: %s expected"):format(command.arguments) end
  if #found > (command.most or least) then
    local last = found[#found]
    return nil, "too many arguments: " .. (secrets.has_password(last) and "one with a password" or ("%q"):format(last))
  end
  local problem = command.check and command.check(found)
  if problem then return nil, problem end
  return found
end

return options
