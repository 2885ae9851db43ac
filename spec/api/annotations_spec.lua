-- Editors know phub's functions by the `---@` comments in front of them: every function that a module or an object has
-- is described, with the parameters that it has.
local phub = require "phub"
local core = require "phub.core"
local builtin = require "phub.strategy.builtin"

-- A block of `---` lines and the first line of code below it.
local function blocks(path)
  local list, block = {}, {}
  for line in io.lines(path) do
    if line:find "^%s*%-%-%-" then
      block[#block + 1] = line:match "^%s*(.*)"
    else
      list[#list + 1] = { text = table.concat(block, "\n"), code = line }
      block = {}
    end
  end
  return list
end

-- What a comment leaves unsaid of the function below it; nil when nothing.
local function lacking(text, parameters)
  if text:find "%-%-%-@type fun%(" then return end
  for name in (parameters or ""):gmatch "[%w_%.]+" do
    if not text:find("---@param " .. name, 1, true) then return "@param " .. name end
  end
  if not parameters and not text:find "%-%-%-@param" then return "@type fun" end
end

-- The functions that a file puts into its table `of`, in the constructor or later: what their comments lack, by name.
local function described(path, of)
  local found = {}
  for _, block in ipairs(blocks(path)) do
    local owner, name, parameters = block.code:match "^function ([%w_]+)[.:]([%w_]+)%((.-)%)"
    if not owner then owner, name = block.code:match "^([%w_]+)%.([%w_]+) = " end
    if not owner then owner, name = of, block.code:match "^  ([%w_]+) = " end
    if name and owner == of and (parameters or block.text:find "@type fun") then
      found[name] = lacking(block.text, parameters) or "nothing"
    end
  end
  return found
end

local function check(path, has, of)
  local found, problems = described(path, of), {}
  for name, value in pairs(has) do
    if type(value) == "function" and not name:find "^__" and found[name] ~= "nothing" then
      problems[#problems + 1] = ("%s: %s is without %s"):format(path, name, found[name] or "a comment")
    end
  end
  for name in pairs(found) do
    if type(has[name]) ~= "function" then
      problems[#problems + 1] = ("%s: %s is described and does not exist"):format(path, name)
    end
  end
  table.sort(problems)
  assert.same({}, problems)
end

local function without(has, others)
  local own = {}
  for name, value in pairs(has) do
    if others[name] == nil then own[name] = value end
  end
  return own
end

local function read(path)
  local file <close> = assert(io.open(path))
  return file:read "a"
end

-- What the pattern captures, as a set.
local function names(text, pattern)
  local set = {}
  for name in text:gmatch(pattern) do set[name] = true end
  return set
end

-- The fields of a class.
local function fields(path, class)
  local text = read(path)
  local _, at = text:find("---@class " .. class .. "\n", 1, true)
  return names(at and text:match("^(.-)\n[^-]", at + 1) or "", "%-%-%-@field ([%w_]+)")
end

describe("editors know", function()
  it("the functions of phub, and those of a hub object", function()
    check("lua/phub/hub/functions.lua", core.hub_methods, "functions")
    check("lua/phub/init.lua", without(phub, core.hub_methods), "phub")
  end)

  for _, name in ipairs {
    "node", "process", "gen_server", "supervisor", "future", "start_result", "stop_result", "distributor",
    "hook_manager", "os_process", "topic",
  } do
    it("the functions of phub." .. name, function()
      check(("lua/phub/%s.lua"):format(name), phub[name], name)
    end)
  end

  it("the methods of a future", function()
    check("lua/phub/future.lua", getmetatable(phub.future.new()), "Future")
  end)

  it("the options of hubs, starts and stops", function()
    assert.same(names(read "lua/phub/hub/config.lua":match "local rules = (%b{})", "\n  ([%w_]+) ="),
      fields("lua/phub/hub/config.lua", "phub.config"))
    -- Only phub can pass the option `redistribution`.
    local options = read("lua/src/arguments/options.c"):gsub('strcmp%(key, "redistribution"%)', "")
    assert.same(names(options, 'strcmp%(key, "([%w_]+)"%)'), fields("lua/phub/hub/functions.lua", "phub.start_options"))
  end)

  it("the options of a subscription", function()
    assert.same(names(read "lua/src/modules/topic.c", 'strcmp%(key, "([%w_]+)"%)'),
      fields("lua/phub/topic.lua", "phub.topic.options"))
  end)

  it("the hooks that the core calls", function()
    local keys, known = names(read "core/hub/base/event.h", 'X%([%u_]+, "([%w_]+)"'), {}
    for _, key in pairs(phub.hook) do known[key] = type(key) == "string" or nil end
    known[phub.hook.child_data_alter] = nil -- no event of the core
    assert.same(keys, known)
  end)

  it("every strategy with a module, and its options", function()
    for kind, strategies in pairs(phub.strategy) do
      for name in read(("lua/phub/strategy/%s/init.lua"):format(kind)):gmatch "\n  ([%w_]+) = require" do
        local path = ("lua/phub/strategy/%s/%s.lua"):format(kind, name)
        local options = {}
        for option in pairs(builtin.definition(strategies[name]).rules) do options[option] = true end
        assert.same(options, fields(path, ("phub.strategy.%s.options"):format(name)), path)
        assert.truthy(read(path):find("---@overload fun(", 1, true), path)
      end
    end
  end)
end)
