local command = require "phub.command"
local conditions = require "phub.app.command.base.conditions"
local csv = require "phub.app.command.base.csv"
local fields = require "phub.app.find.fields"
local json = require "phub.inspect.json"
local misses = require "phub.app.command.base.misses"
local out = require "phub.command.base.print"
local pages = require "phub.app.command.base.pages"
local sorted_keys = require "phub.internal.sorted_keys"
local spelling = require "phub.internal.spelling"

local MOST_COLUMNS = 1000

---@param given table
---@return phub.find.query?, string? problem
local function query_of(given)
  local where, problem = conditions.parse { table.unpack(given, 2) }
  if problem then return nil, problem end
  local select = given.select and {}
  for name in (given.select or ""):gmatch "[^,%s]+" do select[#select + 1] = name end
  return { where = where, order = given.order, select = select }
end

---@param value? phub.find.value
---@return string
local function text_of(value)
  if value == nil or type(value) == "string" then return value or "" end
  return json.encode(value)
end

---@param rows phub.find.row[]
---@return string[]
local function columns_of(rows)
  local names, seen = {}, {}
  for _, row in ipairs(rows) do
    for name in pairs(row.fields) do
      if not seen[name] then seen[name], names[#names + 1] = true, name end
    end
  end
  table.sort(names)
  return names
end

---@param rows phub.find.row[]
---@param columns string[]
---@param is_csv? boolean
---@return integer?
local function print_table(rows, columns, is_csv)
  if #columns > MOST_COLUMNS then
    return command.misused(("the actors have %d different fields: use --select or --json"):format(#columns))
  end
  local cell, lines = is_csv and csv.cell or text_of, { { "NAME", table.unpack(columns) } }
  for _, row in ipairs(rows) do
    local line = { cell(row.name) }
    for i, name in ipairs(columns) do line[i + 1] = cell(row.fields[name]) end
    lines[#lines + 1] = line
  end
  if not is_csv then return out.columns(lines) end
  for i, name in ipairs(lines[1]) do lines[1][i] = (i == 1 and csv.BOM or "") .. csv.heading(name) end
  for _, line in ipairs(lines) do out.line(table.concat(line, ",") .. "\r") end
end

-- Without a selection, only the values that fields can hold are printed. A script would take a shortened value for
-- the whole one, and a report should not gain the tables and bytes of a state unasked.
---@param row phub.find.row
---@param select? string[]
local function print_json(row, select)
  local texts, members, left_out = fields.pick(pages.texts(row), select), {}, {}
  for _, name in ipairs(sorted_keys(texts)) do
    local is_scalar = not texts[name].text:find "^[%[{]"
    if texts[name].is_cut or not (select or is_scalar) then
      table.insert(left_out, name)
    else
      table.insert(members, json.string(name) .. ":" .. texts[name].text)
    end
  end
  local rest = left_out[1] and ',"left_out":' .. json.encode(left_out) or ""
  out.line(('{"name":%s,"fields":{%s}%s}'):format(json.string(row.name), table.concat(members, ","), rest))
end

-- Says which conditions are probably why nothing was found.
---@param given table
---@param node phub.command.link
local function explain_empty(given, node)
  local declared = given[2] and node:ask { "actor_fields", given[1] }
  for i = 2, #given do
    local field = conditions.split(given[i])
    if declared and not declared[field] then
      local closest = spelling.closest(field, declared)
      local question = closest and (": did you mean %s?"):format(closest) or ""
      out.complain(("warning: the type %s declares no field %s%s"):format(given[1], field, question))
    end
  end
end

--- An empty answer fails if its conditions are certainly mistaken. Otherwise a field may have both types on purpose.
---@param given table
---@param node phub.command.link
---@param ms number
---@param is_empty boolean
---@return integer?
local function report_misses(given, node, ms, is_empty)
  if not is_empty then return nil end
  explain_empty(given, node)
  local err
  local function first_row(wanted)
    local row
    err = err or select(2, pages.read(node, wanted, 1, ms, function(rows) row = rows[1] end))
    return row
  end
  local found = misses.find(first_row, given[1], { table.unpack(given, 2) }, is_empty)
  for _, text in ipairs(found.certain) do out.complain(text) end
  if err then return command.failed(err) end
  return found.certain[1] and command.NO or nil
end

---@param given table
---@param node phub.command.link
---@param plan phub.find.plan
---@param ms number
---@return integer?
local function print_count(given, node, plan, ms)
  local count, err = pages.count(node, plan, ms)
  if not count then return command.failed(err --[[@as phub.error]]) end
  out.line(tostring(count))
  return report_misses(given, node, ms, count == 0)
end

---@param given table
---@param node phub.command.link
---@return integer?
local function run(given, node)
  local most = not given.limit and math.huge or math.tointeger(tonumber(given.limit) or 0)
  local seconds = tonumber(given.timeout or 60)
  if not most or most < 1 then return command.misused "--limit: a positive integer expected" end
  if not seconds or seconds < 0 then return command.misused "--timeout: seconds expected" end
  if given.csv and given.json then return command.misused "choose either --csv or --json" end
  if given.count and (given.limit or given.csv) then return command.misused "--count takes no --limit and no --csv" end
  local wanted, problem = query_of(given)
  if not wanted then return command.misused(problem --[[@as string]]) end
  local plan, err = require "phub.app.find.query".plan(given[1], wanted)
  if not plan then return command.misused(assert(err).message) end
  err = select(2, node:ask { "actor_version", given[1] })
  if err then return command.failed(err) end
  if given.count then return print_count(given, node, plan, seconds * 1000) end
  plan.has_texts = given.json or nil
  local all, is_empty = {}, true
  local function take(rows)
    is_empty = is_empty and not rows[1]
    for _, row in ipairs(rows) do
      if given.json then print_json(row, wanted.select) else all[#all + 1] = row end
    end
  end
  err = select(2, pages.read(node, plan, most, seconds * 1000, take))
  if err then return command.failed(err) end
  local code = not given.json and print_table(all, wanted.select or columns_of(all), given.csv)
  return code or report_misses(given, node, seconds * 1000, is_empty)
end

return {
  summary = "lists the actors of a type by their saved states, and wakes none",
  notes = [[
A condition is FIELD=VALUE, FIELD>=VALUE or FIELD<VALUE. A value is a number, true, false or text; "42" in double quotes
is text. --json prints one line for each actor:
  phub find auction status=open --order closes
  phub find auction 'price>=100' 'zip="10115"' --order -price --select title,price --csv > report.csv]],
  arguments = "TYPE [FIELD=VALUE ...]",
  least = 1,
  most = math.huge,
  asks = true,
  options = {
    order = { value = "FIELD", help = "sort by this field; -FIELD sorts in descending order (default: by name)" },
    select = { value = "FIELD,...", help = "print only these fields" },
    limit = { value = "N", help = "print at most so many actors (default: all)" },
    count = { help = "print only the number of actors" },
    csv = { help = "print CSV" },
    timeout = { value = "SECONDS", help = "how long to wait for each page (default: 60)" },
  },
  run = run,
}
