-- Finds the usual spellings of ambiguous code, which fails a call from outside. The patterns match a method's tokens,
-- with a space around each.
local sources = require "phub.app.command.check.sources"

local ambiguities = {}

local READINGS = { ["os.time"] = true, ["os.date"] = true, ["math.random"] = true }

---@alias phub.check.position integer|string  in the text. LuaLS takes a position that gmatch captures for a string

--- Returns the position of the mistake. `reaches` is true if the code at its first position runs before the second.
---@alias phub.check.finder fun(text: string, reaches: (fun(a: phub.check.position, b: phub.check.position): boolean), def: phub.actor.definition): phub.check.position?

---@type phub.check.finder
local function find_cleared_field(text, _, def)
  for at, field in text:gmatch "[^,] ()self %. ([%w_]+) = nil " do
    if def.defaults and def.defaults[field] then return at end
  end
end

---@type phub.check.finder
local function find_second_schedule(text, reaches)
  if text:find " actor %. cancel " then return nil end
  local earlier = {}
  for at, arguments in text:gmatch " ()actor %. every (%b())" do
    local when, call = arguments:match "^%( (%b{}) , (.*)"
    if not when then when, call = arguments:match "^%( ([^,(]*) , (.*)" end
    local first = earlier[call]
    if first and first.when ~= when and reaches(first.at, at) then return at end
    if call then earlier[call] = { at = at, when = when } end
  end
end

---@type phub.check.finder
local function find_changed_copy(text)
  local may_keep = text:find " : put " or text:find " : append " or text:find " : delete " or text:find " : get "
  if may_keep or text:gsub(" return end ", " "):gsub(" return nil ", " "):find " return " then return nil end
  local name = text:match " local ([%w_]+)[%w_, ]* = [^=]- : list "
  for row, list, body in text:gmatch " for [%w_]+ , ([%w_]+) in ipairs (%b()) do()" do
    local is_listed = list:find " : list " or name and list == "( " .. name .. " )"
    local at = is_listed and text:match(" ()" .. row .. " %. [%w_]+ = [^=]", body)
    if at then return at end
  end
end

---@type phub.check.finder
local function find_passed_error(text, reaches)
  for at, name in text:gmatch " ()return nil , ([%w_]+) end" do
    local callee = text:match(" , " .. name .. " = (%u[%w_]*) [^=]- : [%w_]+ ")
    for change in text:gmatch " ()self %. [%w_]+ = [^=]" do
      if callee and change < at and reaches(change, at) then return at end
    end
  end
end

local MISTAKES = {
  { find = find_cleared_field, text = "a method that sets a field of defaults to nil raises an error",
    advice = "Write false, or assign the default." },
  { find = find_second_schedule, text = "a second schedule with the same method and arguments raises an error",
    advice = "Tell them apart by an argument, or call actor.cancel in between." },
  { find = find_changed_copy, text = "a method that changes a listed row and does not write it raises an error",
    advice = "Save it with put(key, row), or change the result of get(key)." },
  { find = find_passed_error, text = "a method that changes self and returns another actor's error raises an error",
    advice = "To discard the change, write assert around the call. To keep it, write return nil, err.reason." },
}

---@param code phub.check.function_text
---@param def phub.actor.definition
---@param report fun(mistake: table, number: integer)
function ambiguities.check_method(code, def, report)
  local words, number_at, position = {}, {}, 2
  for number = code.body.first, code.body.last do
    table.insert(words, code.list[number].text)
    number_at[position] = number
    position = position + #words[#words] + 1
  end
  local text = " " .. table.concat(words, " ") .. " "
  local function reaches(a, b) return number_at[a] and code.list[number_at[a]].block.last > (number_at[b] or 0) end
  for _, mistake in ipairs(MISTAKES) do
    local number = number_at[mistake.find(text, reaches, def)] -- nil inside a string
    if number then report(mistake, number) end
  end
end

--- Servers and helpers take steps too, so this reads all files of the program.
---@param found phub.check.findings
function ambiguities.check_steps(found)
  sources.each_line(function(line, place)
    local argument = line:match "gen_server%.step%s*%(%s*([%w_.]+)%s*%)" or
      line:match "gen_server%.step%s*%(%s*function%f[^%w_]"
    if not argument or READINGS[argument] then return end
    found:add(nil, { severity = "warning", kind = "raising_line", place = place,
      text = "a step without a name raises an error", advice = 'Write gen_server.step("name", fn).' })
  end)
end

return ambiguities
