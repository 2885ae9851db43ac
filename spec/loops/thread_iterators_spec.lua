-- Threads of another library's loop that wait inside their iterators.
local phub = require "phub"
local cqueues = require "phub.cqueues"
local inside = require "spec.support.inside"
local process = phub.process

describe("a thread of cqueues that waits inside an iterator", function()
  for name, wrap in pairs {
    ["coroutine.wrap"] = coroutine.wrap,
    ["coroutine.resume"] = function(fn)
      local co = coroutine.create(fn)
      return function() return select(2, coroutine.resume(co)) end
    end,
  } do
    it("ends with its process, after the iterator: " .. name, inside(function()
      local closed, is_waiting = {}, false
      local function guard(level) return setmetatable({}, { __close = function() table.insert(closed, level) end }) end
      local pid = process.spawn(function()
        local loop = cqueues.new()
        loop:wrap(function()
          local _ <close> = guard "thread"
          for _ in wrap(function()
            local _ <close> = guard "iterator"
            is_waiting = true
            process.sleep(math.huge)
          end) do end
        end)
        loop:loop()
      end)
      inside.soon(function() return is_waiting end)
      process.kill(pid, "kill")
      inside.ended(pid)
      assert.same({ "iterator", "thread" }, closed)
    end))
  end
end)
