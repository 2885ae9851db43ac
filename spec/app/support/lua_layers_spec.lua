-- Those checks of the layers of lua/phub that read the application layer.
-- skip: address valgrind (runs none of phub's code)
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

describe("the check of the Lua layers", function()
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  local function check(name, text)
    local root = folders.new()
    os_process.sh(("mkdir -p %s/%s"):format(root, name:match "^.*/" or ""), 60000)
    folders.write(root .. "/" .. name, text .. "\n")
    local result, out = os_process.sh(('"${LUA:-lua5.4}" .ci/lua_layers.lua %s/'):format(root), 60000)
    return result.code, out
  end

  local function assert_refused(message, name, text)
    local code, out = check(name, text)
    assert.equal(1, code, text)
    assert.matches(message, out, 1, true)
  end

  it("keeps the binding's second table to the application layer", function()
    assert_refused("which belongs to the application layer", "hub/a.lua", 'require "phub.app.core"')
    assert_refused("curl_open is a function of phub.app.core", "app/http/a.lua", 'require "phub.core".curl_open()')
    assert_refused("curl_open is a function of", "app/http/a.lua", 'local core = require "phub.core" core.curl_open()')
    assert.equal(0, (check("app/http/a.lua", 'local core = require "phub.app.core" core.curl_open(core.now())')))
  end)
end)

describe("doc/dev/architecture.md", function()
  local function read(path)
    local file <close> = assert(io.open(path))
    return file:read "a"
  end

  local page = read "doc/dev/architecture.md"

  -- The folders of that directory that are more than forwarders, from the highest layer to the lowest.
  local function folders_by_layer(directory)
    local border = dofile ".ci/border.lua"
    local is_forwarding = {}
    for path in pairs(border.FORWARDERS) do is_forwarding["lua/phub/" .. path:match "^[^/]+"] = true end
    local names = {}
    for name in read ".ci/lua_layers.lua":match "\nlocal LAYERS = {(.-)\n}":gmatch '"([%w_]+)"' do
      local path = directory .. "/" .. name
      local folder <close> = io.open(path)
      if folder and name ~= "app" and not is_forwarding[path] then table.insert(names, 1, name) end
    end
    return names
  end

  -- The names in the picture's second column, from the row of that directory to the next directory.
  local function folders_in_picture(directory)
    local rows = assert(page:match("\n  " .. directory .. "( .-)\n  %S"), directory)
    local names = {}
    for row in rows:gmatch "[^\n]+" do
      for name in row:match "^ *(.-)  ":gmatch "%S+" do names[#names + 1] = name end
    end
    return names
  end

  it("shows the folders of both products in the order of the check", function()
    for _, directory in ipairs { "lua/phub", "lua/phub/app" } do
      local expected = folders_by_layer(directory)
      assert.is_true(#expected > 1)
      assert.same(expected, folders_in_picture(directory))
    end
  end)
end)
