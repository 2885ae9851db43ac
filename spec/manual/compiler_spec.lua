-- skip: address thread valgrind (runs only make, and compiles nothing)
-- The compiler that make chooses.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local function compiler_like(macro)
  return ('#!/bin/sh\nPATH=%q exec %s -w -U__GNUC__ -U__clang_major__ -D%s "$@"\n'):format(
    os.getenv "PATH", os.getenv "CC" or "gcc", macro)
end

--- Runs make with compilers that define these macros for their versions. The others pose as GCC 12.
local function make(arguments, macros)
  local folder = folders.new()
  for _, name in ipairs { "gcc", "gcc-16", "cc", "clang" } do
    folders.write(folder .. "/" .. name, compiler_like(macros[name] or "__GNUC__=12"))
  end
  local env = { MAKEFLAGS = false, MAKELEVEL = false, MFLAGS = false, SAN = false, CC = false }
  local command = ("chmod +x %s/* && PATH=%s:$PATH make PHUB_DEPS=check %s"):format(folder, folder, arguments)
  return os_process.sh(command, 120000, { env = env })
end

local function chosen(arguments, macros)
  local _, out = make(arguments .. " -s --eval 'chosen: ; @echo $(CC)' chosen", macros)
  return out:match "%S+"
end

describe("make", function()
  teardown(folders.remove)

  it("takes the first compiler that is new enough, or else Debian's clang-22", function()
    assert.equal("gcc", chosen("", { gcc = "__GNUC__=16", clang = "__clang_major__=22" }))
    assert.equal("gcc-16", chosen("", { gcc = "__GNUC__=15", ["gcc-16"] = "__GNUC__=16" }))
    assert.equal("clang", chosen("", { clang = "__clang_major__=23" }))
    assert.equal("clang-22", chosen("", { clang = "__clang_major__=21" }))
  end)

  it("takes the compiler of LuaRocks only if that is new enough", function()
    assert.equal("cc", chosen("BY_LUAROCKS=1 CC=cc", { gcc = "__GNUC__=16", cc = "__GNUC__=17" }))
    assert.equal("clang-22", chosen("BY_LUAROCKS=1 CC=gcc", {}))
  end)

  it("refuses an older compiler that the user names, before it compiles", function()
    local result, out, errors = make("CC=gcc B=build/not-built", {})
    assert.same({ code = 2 }, result)
    assert.matches("CC is 'gcc', but phub needs GCC 16 or Clang 22", errors, 1, true)
    assert.not_matches("CC ", out)
  end)
end)
