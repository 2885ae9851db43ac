-- Writes a page for each command, and their index, into the folder arg[1]. The texts are those of `phub COMMAND --help`.
local command = require "phub.command"
local written = require "phub.command.base.options".written

local INDEX = [[
# All commands

[The `phub` command](../operations/command.md) explains their environment and their exit codes.

| command | purpose |
| --- | --- |]]

local ENTITIES = { ["<"] = "&lt;", ["&"] = "&amp;" }

--- Help texts are plain text, except for what stands in backticks.
---@param text string
---@return string
local function escape(text)
  return (text:gsub("([^`]*)(`?[^`]*`?)", function(plain, code)
    return plain:gsub("[<&]", ENTITIES):gsub("[\\*_|%[%]#]", "\\%0") .. code
  end))
end

--- An indented line is an example.
---@param lines string[]
---@param notes string
local function add_notes(lines, notes)
  local was_example = false
  for line in (notes .. "\n"):gmatch "(.-)\n" do
    local example = line:match "^%s+(%S.*)"
    local is_example = example ~= nil
    if is_example ~= was_example then table.insert(lines, "") end
    table.insert(lines, is_example and "    " .. example or escape(line))
    was_example = is_example
  end
end

---@param lines string[]
---@param options table<string, phub.command.option>
local function add_options(lines, options)
  local rows = {}
  for name, option in pairs(options) do
    local value = option.value and " " .. option.value or ""
    table.insert(rows, ("| `%s%s` | %s |"):format(written(name), value, escape(option.help)))
  end
  table.sort(rows)
  table.insert(lines, "\n| option | description |\n| --- | --- |")
  table.move(rows, 1, #rows, #lines + 1, lines)
end

---@param name string
---@param lines string[]
local function write_page(name, lines)
  local file <close> = assert(io.open(("%s/%s.md"):format(arg[1], name), "w"))
  assert(file:write(table.concat(lines, "\n"), "\n"))
end

local index = { INDEX }
for _, name in ipairs(command.names) do
  local declared = command.load(name)
  local summary = escape((declared.summary:gsub("^%l", string.upper)))
  local usage = ("    phub %s [OPTIONS] %s"):format(name, declared.arguments or "")
  local lines = { "# phub " .. name, "", summary .. ".", "", usage, "" }
  if declared.notes then add_notes(lines, declared.notes) end
  add_options(lines, declared.options)
  write_page("phub-" .. name, lines)
  table.insert(index, ("| [phub %s](phub-%s.md) | %s |"):format(name, name, summary))
end
write_page("README", index)
