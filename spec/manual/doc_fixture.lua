-- What doc_spec.lua shares with its counterpart in spec/app.
local folders = require "spec.support.folders"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

-- Pages whose Lua is run elsewhere.
local NOT_RUN = {
  ["doc/hubs/hub_tutorial.md"] = true, -- tutorial_spec
  ["doc/guide/tutorial.md"] = true, ["doc/guide/testing_actors.md"] = true, ["doc/guide/stuck.md"] = true, -- guide_spec
  ["doc/api/supervisor.md"] = true, -- supervisor_spec
  ["doc/api/lua_client.md"] = true, -- lua_client_spec
}

local function read(path)
  local file <close> = assert(io.open(path, "rb"))
  return file:read "a"
end

-- The lines that a shell command prints.
local function lines(command)
  local result, out, errors = os_process.sh(command)
  assert(result.code == 0, errors)
  return out:gmatch "[^\n]+"
end

local pages, paths = {}, {} -- texts by path
for path in lines "find README.md CHANGELOG.md CONTRIBUTING.md doc examples -name '*.md' | sort" do
  pages[path], paths[#paths + 1] = read(path), path
end

-- An address of the reader's, and a port that may be taken here.
local function at_home(code)
  return (code:gsub("10%.0%.0%.%d:7000", "127.0.0.1:0"))
end

-- The environment in which the examples of a page can require the blocks that begin with the name of a file.
local function with_modules(text)
  local folder = folders.new()
  for name, code in text:gmatch "```lua\n%-%- ([%l_]+%.lua)\n(.-)```" do
    folders.write(folder .. "/" .. name, code)
  end
  local secret = text:find 'getenv "PHUB_GATEWAY_SECRET"' and ("s"):rep(32)
  return { LUA_PATH = ("%s;%s/?.lua"):format(package.path, folder), PHUB_GATEWAY_SECRET = secret }
end

local APPLICATION = { "actor", "phub.gateway", "phub.http", "phub.sql", "phub.crypto", "exactly_once", "key = " }

-- The pages of the manual whose examples need the application layer, or else the others.
local function manual(needs_application)
  local chosen = {}
  for _, path in ipairs(paths) do
    local is_application = false
    for code in pages[path]:gmatch "```lua\n(.-)```" do
      for _, word in ipairs(APPLICATION) do
        if code:find("%f[%w]" .. word) then is_application = true end
      end
    end
    if path:find "^doc/" and is_application == needs_application then table.insert(chosen, path) end
  end
  return chosen
end

local function describe_examples(path)
  local text = pages[path]
  describe(path, function()
    after_each(os_process.finish)
    after_each(folders.remove)
    local n = 0
    for code in text:gmatch "```lua\n(.-)```" do
      n = n + 1
      it("example " .. n .. " does what it says", function()
        assert(load(code, "=" .. path))
        if NOT_RUN[path] then return end
        local p = os_process.lua(at_home(code), { name = path, env = with_modules(text) })
        assert.same({ code = 0 }, p:wait(), p.errors)
        -- Some only begin a program, and the children of a node end with it.
        local errors = p.errors:gsub("[^\n]*did not call phub%.run[^\n]*\n", "")
        logs.assert_empty((errors:gsub("[^\n]*the last node has stopped[^\n]*\n", "")))
        local said = {}
        for line in code:gmatch "%-%->%s*([^\n]*)\n" do said[#said + 1] = line .. "\n" end
        assert.equal(table.concat(said), p.out)
      end)
    end
  end)
end

return {
  read = read,
  lines = lines,
  pages = pages,
  paths = paths,
  manual = manual,
  describe_examples = describe_examples,
}
