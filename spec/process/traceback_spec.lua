-- The tracebacks of errors are made by lua/src/preempt/stack_text.c.
local core = require "phub.core"

-- Both texts for the stack of the caller.
local function both() return { core.traceback(2), debug.traceback(nil, 2) } end

local function at_depth(depth)
  if depth == 0 then return (both()) end
  return (at_depth(depth - 1))
end

local function alone(fn, ...) return select(2, assert(coroutine.resume(coroutine.create(fn), ...))) end

describe("a traceback", function()
  after_each(function()
    package.loaded.traced, package.loaded.traced_function, _G.traced_global = nil, nil, nil
  end)

  it("names globals and the functions of modules, also of those that were loaded after an earlier one", function()
    both()
    local module = {}
    function module.field() return (both()) end
    function package.loaded.traced_function() return (module.field()) end
    package.loaded.traced = module
    both()
    function _G.traced_global() return (package.loaded.traced_function()) end
    local text = alone(function() return (select(2, pcall(_G.traced_global))) end)[1]
    local names = {}
    for name in text:gmatch "in function '([^']+)'" do table.insert(names, name) end
    assert.same({ "traced.field", "traced_function", "traced_global", "pcall" }, names)

    package.loaded.traced = { renamed = module.field }
    assert.matches("in function 'traced.renamed'", alone(module.field)[1], 1, true)
  end)

  it("has the lines of Lua's own", function()
    local object = setmetatable({}, { __index = function() return (both()) end })
    function object.method() return object.missing end
    local function tail() return object:method() end
    local chunk = load("return (select(2, pcall(...)))", "=chunk")
    for _, texts in ipairs { alone(chunk, function() return (object:method()) end), alone(chunk, tail),
      alone(at_depth, 21), alone(at_depth, 22), alone(at_depth, 300) } do
      for i, text in ipairs(texts) do
        text = text:gsub("skipping %d+", "") -- Lua counts one too few
        texts[i] = _VERSION == "Lua 5.4" and text or text:gsub(": in [^\n]*", "")
      end
      assert.equal(texts[2], texts[1])
    end
    assert.matches("(skipping 280 levels)", alone(at_depth, 300)[1], 1, true)
  end)

  it("shows only the top of a very deep stack", function()
    local function descend(depth)
      if depth == 0 then return (core.traceback(1)) end
      return (descend(depth - 1))
    end
    local text = alone(descend, 11000)
    assert.equal(21, select(2, text:gsub("\n", "")))
    assert.matches("more than 10000 levels%)$", text)
  end)
end)
