-- Follows the README and the guide as a reader would: saves the files, types the commands, and compares their output.
-- In an output, "..." stands for any text.
-- timeout: 400
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

local MS = 120000

-- Commands that only read, and whose output may need a moment to become true.
local OBSERVATIONS = { find = true, status = true, why = true, logs = true }

-- The first of three consecutive free ports.
local function free_range()
  while true do
    local ports = free_ports(3)
    if ports[3] == ports[1] + 2 then return ports[1] end
  end
end

-- `phub simulate` reports its stage after every ten seconds of CPU time, so only on a slow machine.
local function without_progress(errors)
  for _, stage in ipairs { "run %d+ of %d+", "shrinking a failure", "looking for growing fields" } do
    errors = errors:gsub("%f[^\n\0]" .. stage .. "[^\n]*\n", "")
  end
  return errors
end

local function matches(output, expected)
  local pattern = expected:gsub("%s+$", ""):gsub("%p", "%%%0"):gsub("%%%.%%%.%%%.", ".*")
  return output:find("^" .. pattern .. "%s*$") ~= nil, ("expected:\n%s\ngot:\n%s"):format(expected, output)
end

describe("a reader", function()
  local dir, port, server

  local function start(command)
    command = command:gsub("808(%d)", function(n) return port + n end):gsub("^curl", "curl -sS --noproxy '*'")
    if server then command = command:gsub("%$!", server.pid) end
    local env = { PATH = uv.cwd() .. "/lua/bin:" .. os.getenv "PATH" }
    if not command:find "^phub" and not command:find "^busted" then env.LD_PRELOAD = false end
    return os_process.start("/bin/sh", { args = { "-c", "exec " .. command }, cwd = dir, env = env, name = command })
  end

  local function output_of(command)
    local process = start(command)
    if command:find "^curl %-N" then
      local event = process:expect("^data: .*", MS)
      process:kill()
      return event
    end
    process:wait(MS)
    return process.out .. without_progress(process.errors)
  end

  local function stop_server()
    if not server then return end
    server:signal "int"
    server:wait(MS)
    logs.assert_no_advice(server.errors)
    server = nil
  end

  local function await_server()
    server:expect("^Serving", MS)
    eventually(function() return matches(output_of "curl localhost:8080/_openapi", "{...") end, MS)
  end

  local function type_command(command, expected)
    if command:find "^phub serve" then
      stop_server()
      server = start(command:gsub(" &$", "") .. " --http 127.0.0.1:8080")
      await_server()
    elseif OBSERVATIONS[command:match "^phub (%a+)"] then
      eventually(function() return matches(output_of(command), expected) end, MS)
    else
      assert(matches(output_of(command), expected))
    end
  end

  -- A block begins with its file's name. After a comma, the block adds to the file.
  local function save(code)
    local name, comma = code:match "^%-%- ([%w_]+%.lua)(,?)"
    local path = dir .. "/" .. name
    folders.write(path .. ".new", (comma == "," and folders.read(path) or "") .. code)
    assert(os.rename(path .. ".new", path))
    if server and comma == "," then await_server() end
  end

  local function follow(page)
    local commands = 0
    for language, text in folders.read(page):gmatch "```(%w+)\n(.-)```" do
      if language == "lua" then save(text) end
      for command, expected in (language == "console" and text or ""):gmatch "%$ ([^\n]+)\n([^$]*)" do
        type_command(command, expected)
        commands = commands + 1
      end
    end
    assert.is_true(commands > 0)
  end

  before_each(function() dir, port = folders.new(), free_range() end)
  after_each(function()
    stop_server()
    os_process.finish()
    folders.remove()
  end)

  it("runs the README's backend", function() follow "README.md" end)

  it("builds the auction and tests it", function()
    follow "doc/guide/tutorial.md"
    stop_server()
    follow "doc/guide/testing_actors.md"
  end)

  it("repairs what is stuck", function()
    follow "doc/guide/stuck.md"
    type_command("phub find wallet", "NAME  balance\nann   90\nbob   120")
    type_command("phub ps --large", "...wallet:bob...")
  end)
end)
