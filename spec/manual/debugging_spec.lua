-- extra: runs a whole example
-- The commands of doc/hubs/debugging.md print what that page shows.
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local MS = 60000

-- Each command of the page, with its output as a pattern.
local function read_steps()
  local steps = {}
  for block in folders.read "doc/hubs/debugging.md":gmatch "```console\n(.-)```" do
    for line in block:gmatch "[^\n]+" do
      if line:find "^%$ " then
        table.insert(steps, { command = line:sub(3), pattern = "^" })
      else
        local pattern = line:gsub("%p", "%%%0"):gsub("%%%.%%%.%%%.", ".-"):gsub(" +", " +")
        steps[#steps].pattern = steps[#steps].pattern .. pattern .. (line == "..." and "" or "\n")
      end
    end
  end
  return steps
end

describe("the guide to debugging", function()
  after_each(os_process.finish)
  after_each(folders.remove)

  it("finds and repairs its three bugs", function()
    local options = { cwd = "examples/debugging", env = { XDG_RUNTIME_DIR = folders.new(), PHUB_NODE = false,
      PATH = uv.cwd() .. "/lua/bin:" .. os.getenv "PATH" } }
    local function start(command)
      options.args = { "-c", command }
      return os_process.start("sh", options)
    end
    local steps = read_steps()
    local market = start("exec " .. table.remove(steps, 1).command:gsub(" &$", ""))
    eventually(function() return start "phub ps --processes | grep -c turnstile":line(MS) == "2" end, MS)
    for _, step in ipairs(steps) do
      if step.command:find "^phub tail" then
        local tail = start("exec " .. step.command)
        assert.matches(step.pattern, tail:line(MS) .. "\n")
        tail:signal "term"
      else
        local may_lag = step.command:find "^phub inspect" or step.command:find "^phub ps" or step.command:find "price"
        eventually(function()
          local process = start(step.command)
          local is_right = process:wait(MS).code == 0 and process.out:find(step.pattern .. "$") ~= nil
          local text = ("%s printed:\n%s%s"):format(step.command, process.out, process.errors)
          assert(is_right or may_lag, text)
          return is_right, text
        end, MS)
      end
    end
    market:signal "term"
    market:wait(MS)
  end)
end)
