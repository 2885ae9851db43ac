-- extra: needs systemd
-- The files of the Debian package agree with the code. .ci/deb builds and installs the package.
local command = require "phub.command"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local written = require "phub.command.base.options".written

local MS = 60000

local function sh(line)
  local result, out, errors = os_process.sh(line, MS, { env = { LD_PRELOAD = false } })
  assert.same({ code = 0 }, result, errors)
  return out, errors
end

after_each(function()
  os_process.finish()
  folders.remove()
end)

describe("the Debian package", function()
  it("depends on the data files that phub reads, as the manual says for a binary rock", function()
    local depends = folders.read "rockspec/debian/control":match "\nDepends:(.-)\n%u"
    for _, package in ipairs { "tzdata", "ca-certificates", "libjs-dygraphs" } do
      assert.truthy(depends:find("\n " .. package .. ",", 1, true), package)
      assert.truthy(folders.read "doc/installation.md":find(package, 1, true), package)
    end
  end)

  -- The machine that runs this has them all, which would hide an omission.
  it("is built with the packages that make installs", function()
    local wanted = folders.read ".ci/deps":match "\nbuild%(%) {(.-)\n}"
    local depends = folders.read "rockspec/debian/control":match "\nBuild%-Depends:(.-)\n%u"
    local count = 0
    for package in wanted:gmatch "\n(lib[%w.-]+)\t" do
      count = count + 1
      assert.truthy(depends:find("\n " .. package .. ",", 1, true), package)
    end
    assert.is_true(count >= 13)
  end)

  it("links the libraries that the manual lists for a binary rock", function()
    local page = folders.read "doc/installation.md"
    local linked = sh("readelf --dynamic " .. package.searchpath("phub.core", package.cpath))
    assert.matches("libedit", linked)
    for name in linked:gmatch "Shared library: %[(lib%a+)" do
      local is_of_compiler = name:find "^lib[cm]$" or name:find "san$" or name == "libclang" or name == "libgcc"
      local package = name == "libcrypto" and "libssl" or name
      assert.truthy(is_of_compiler or page:find(" " .. package, 1, true), name)
    end
  end)

  it("has a manual page with each command and option", function()
    local generator = os_process.script "rockspec/debian/manual_page.lua"
    assert.same({ code = 0 }, generator:wait(MS), generator.errors)
    local path = folders.new() .. "/phub.1"
    folders.write(path, generator.out)
    local page, warnings = sh("groff -man -ww -k -Tutf8 -P-cbou -rLL=500n " .. path)
    assert.equal("", warnings)
    for _, name in ipairs(command.names) do
      local section = assert(page:match("\n   phub " .. name:gsub("%-", "%%-") .. "%s(.-)\n ? ? ?%a"), name)
      for key, option in pairs(command.load(name).options) do
        local is_listed = section:find(written(key), 1, true) and section:find(option.help, 1, true)
        assert.truthy(is_listed or key == "help", name .. " " .. key)
      end
    end
  end)

  it("has a valid unit with the settings that the manual recommends", function()
    local unit = folders.read "rockspec/debian/phub@.service"
    local count = 0
    for setting in folders.read "doc/operations/deploys.md":gmatch "\n| `(%u%w+=?%w*)" do
      count = count + 1
      assert.truthy(unit:find("\n" .. setting, 1, true), setting)
    end
    assert.is_true(count > 0)
    local path = folders.new() .. "/phub@board.service"
    folders.write(path, (unit:gsub("/usr/bin/phub", "/bin/sh"))) -- the executable has to exist
    local out, errors = sh("systemd-analyze verify --man=no " .. path)
    assert.is_nil((out .. errors):find("phub@", 1, true), errors) -- a misspelt setting is only a warning
  end)

  it("has a valid unit for the archiver", function()
    local unit, words = folders.read "rockspec/debian/phub-archive@.service", {}
    for word in unit:match "phub backup ([^\n]+) %$PHUB":gmatch "%S+" do table.insert(words, word) end
    assert(require "phub.command.base.options".parse(words, command.load "backup"))
    local path = folders.new() .. "/phub-archive@board.service"
    folders.write(path, (unit:gsub("/usr/bin/phub", "/bin/sh")))
    local out, errors = sh("systemd-analyze verify --man=no " .. path)
    assert.is_nil((out .. errors):find("phub-archive@", 1, true), errors)
  end)
end)
