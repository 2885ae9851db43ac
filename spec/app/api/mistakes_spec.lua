-- Mistakes in programs with actors.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local fixture = assert(loadfile("spec/api/mistakes_fixture.lua", "t", _ENV))()
local PROGRAM = fixture.PROGRAM
local run = fixture.run
local warns = fixture.warns

after_each(os_process.finish)
after_each(folders.remove)

describe("what is legal, but hardly meant, gets a warning", function()
  local ACTORS = [[
    local actor = require "phub.actor"
    if round == 1 then require "child" actor.start() end
    actor "box"(id):go()]]
  local BOX = 'local actor = require "phub.actor" local Box = actor("box", {}) function Box:ring() end\n'

  warns("a delay as a time", "use actor.after", ACTORS, BOX .. 'function Box:go() actor.at(60000, "ring") end --!')

  it("but not a program that fails before it starts its actors", function()
    local _, lines = run 'local actor = require "phub.actor"\nactor("box", {})\nerror "no"\nactor.start()'
    assert.not_matches("warn:", table.concat(lines))
  end)

  it("a file of actors that Lua runs", function()
    local result, lines, place = run '\nrequire "phub.actor"("box", {}) --!'
    assert.same({ { code = 0 }, 1 }, { result, #lines })
    assert.matches(place .. ": the program has ended without starting its actors. Run phub serve", lines[1], 1, true)
  end)

  it("and a failed method logs only the program's frames", function()
    local _, lines, place = run(PROGRAM:format(ACTORS), BOX .. 'function Box:go() error("no", 0) end --!')
    assert.matches("has failed in go%(%): no <%- stack traceback: <%- %S*" .. place .. ": in [^<]*$", lines[1])
  end)
end)
