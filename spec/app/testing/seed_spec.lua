-- A seed repeats a run of actors.
local folders = require "spec.support.folders"
local quote = require "phub.internal.shell_word"

local LUA = os.getenv "LUA" or "lua5.4"

describe("a seed", function()
  after_each(folders.remove)

  describe("with failing methods and allocations", function()
    local APP = [[
      local Counter = require "phub.actor"("counter", { state = { n = 0 } })
      function Counter:add(i)
        self.n = self.n + require "prices".of(i)
        return self.n
      end]]
    local PRICES = "return { of = function(i) return assert(i % 7 > 0 and i, 'bad') end }"
    local TEST = [[
      local actor, process = require "phub.actor", require "phub.process"
      for seed = 1, 3 do
        local cluster <close> = require "phub.testing".cluster { seed = seed, actors = os.getenv "APP" }
        cluster[1]:run(function()
          for client = 1, 4 do
            process.spawn(function()
              for i = 1, 40 do
                print(process.now(), client, actor "counter"(i % 5, { key = client .. "-" .. i }):add(i))
                process.sleep(math.random(200))
              end
            end)
          end
        end)
        cluster[2]:refuse_memory(0.01)
        cluster:sleep(5000)
      end]]

    -- Has the application, phub and the storages in that directory.
    local function run_in(directory)
      local phub = package.searchpath("phub", package.path):match "^(.*)/phub/init%.lua$"
      local link = ("ln -s %s %s"):format(quote(require "phub.core".real_path(phub)), quote(directory .. "/lua"))
      assert(os.execute(("mkdir -p %s && %s"):format(quote(directory), link)))
      folders.write(directory .. "/app.lua", APP)
      folders.write(directory .. "/prices.lua", PRICES)
      local path = ("%s/lua/?.lua;%s/lua/?/init.lua;;"):format(directory, directory)
      local pipe <close> = assert(io.popen(("APP=%s TMPDIR=%s LUA_PATH=%s %s -e %s"):format(
        quote(directory .. "/app.lua"), quote(directory), quote(path), LUA, quote(TEST))))
      return pipe:read "a"
    end

    it("repeats a run in another directory", function()
      local folder = folders.new()
      local first = run_in(folder .. "/a")
      assert.matches("bad", first)
      assert.equal(first, run_in(folder .. "/builds/a-runner-of-the-continuous-integration/workspace/the-project"))
    end)
  end)
end)
