-- Simulated nodes share the bytecode of modules, which must not show.
local folders = require "spec.support.folders"
local testing = require "phub.testing"

describe("a module on simulated nodes", function()
  local path, file

  before_each(function()
    local folder = folders.new()
    file = folder .. "/edited.lua"
    path = package.path
    package.path = folder .. "/?.lua;" .. path
  end)
  after_each(function()
    package.path = path
    folders.remove()
  end)

  local function required(text)
    if text then folders.write(file, text) end
    local cluster <close> = testing.cluster { nodes = 1, seed = 1 }
    return cluster[1]:run(function() return select(2, pcall(require, "edited")) end)
  end

  it("has its latest text, also if the size and the second of its change are the same", function()
    for number = 1, 3 do assert.same({ number, file }, { required("return " .. number) }) end
    os.remove(file)
    assert.matches("module 'edited' not found.*no file", (required()))
  end)

  it("names its file, line and variable in errors", function()
    assert.matches("edited.lua:2: .*local 'account'", (required "local account\nreturn account.balance"))
    assert.matches("error loading module 'edited'.*edited.lua:2:", (required "\nreturn +"))
  end)

  it("may begin with a BOM or a line for the shell, or be precompiled", function()
    assert.equal(1, (required "\u{FEFF}return 1"))
    assert.equal(2, (required "#!/usr/bin/lua\nreturn 2"))
    assert.equal(3, (required(string.dump(load "return 3"))))
  end)

  it("gives its objects the same addresses on the first node that loads it and on later ones", function()
    assert.equal(required "return tostring {} .. tostring(function() end)", (required()))
  end)
end)
