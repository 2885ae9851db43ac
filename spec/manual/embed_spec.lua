-- examples/embed: two game servers in C, each with its own main loop.
local compile_host = require "spec.support.compile_host"
local os_process = require "spec.support.os_process"

describe("examples/embed", function()
  local path

  setup(function() path = compile_host "examples/embed/server.c" end)
  teardown(function() os.remove(path) end)
  after_each(os_process.finish)

  local function start(name, other)
    local server = os_process.start(path, { args = { "examples/embed/world.lua", name, other } })
    server:expect "is ready"
    return server
  end

  local function expect_scores(server, total)
    for i = 1, 8 do
      server:write(("player%d 5\n"):format(i))
      assert.equal(("player%d has %d points"):format(i, total), server:line(30000))
    end
  end

  it("shares its players between two servers, and keeps them when one stops", function()
    local one = start "embed-one"
    expect_scores(one, 5)
    local two = start("embed-two", "embed-one@127.0.0.1")
    expect_scores(two, 10)
    one:signal "term"
    assert.same({ code = 0 }, one:wait(30000))
    expect_scores(two, 15)
    two:write "rubbish\n"
    assert.matches("^type a name", two:line())
    two:close_stdin()
    assert.same({ code = 0 }, two:wait(30000))
    assert.not_matches("error:", one.errors .. two.errors)
  end)

  it("reports an error in its script", function()
    local server = os_process.start(path, { args = { "examples/embed/none.txt", "embed-one" } })
    assert.same({ code = 1 }, server:wait())
    assert.matches("cannot open", server.errors)
  end)
end)
