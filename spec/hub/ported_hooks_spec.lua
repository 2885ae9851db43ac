-- The names that later versions of ProcessHub have for hooks and options, as the manual lists them.
local phub = require "phub"
local testing = require "phub.testing"

local function names_in(cell)
  local names = {}
  for name in cell:gmatch "`([%l_]+)`" do table.insert(names, name) end
  return names
end

-- phub's names by those of ProcessHub.
local function read_manual()
  local file <close> = assert(io.open "doc/hubs/processhub.md")
  local own_names = {}
  for left, right in file:read "a":match "## Hooks.*":gmatch "\n| (`[^|]+) | (`[^|]+) |" do
    for i, name in ipairs(names_in(left)) do own_names[name] = names_in(right)[i] end
  end
  return own_names
end

describe("a hook's name in ProcessHub", function()
  local own_names = read_manual()
  assert.equal("children_migrated", own_names.migration_completed)

  local function warning_for(use, name)
    local cluster <close> = testing.cluster { nodes = 1 }
    cluster[1]:run(use, name)
    return tostring(cluster:log())
  end

  local function register(key)
    assert(phub.start_link { hub_id = "h", hooks = { [key] = { { id = "a", fn = print } } } })
  end

  it("is an error with phub's name, as a key and as a constant", function()
    for name, own_name in pairs(own_names) do
      for _, key in ipairs { name, name .. "_hook" } do
        local _, err = phub.start_link { hub_id = "h", hooks = { [key] = { { id = "a", fn = print } } } }
        assert.equal("invalid_config", err.code)
        assert.matches("its name here is phub.hook." .. own_name, err.message, 1, true)
      end
      assert.error_matches(function() return phub.hook[name] end, "its name here is " .. own_name)
    end
  end)

  it("gets a warning if only its key differs", function()
    assert.matches("phub.hook.scoreboard_updated?", warning_for(register, "scoreboard_updated_hook"), 1, true)
  end)
end)

describe("an option of ProcessHub that phub lacks", function()
  local function names_in_manual()
    local file <close> = assert(io.open "doc/hubs/processhub.md")
    local names = {}
    for left in file:read "a":match "## Options(.-)\n## ":gmatch "\n| (`[^|]+) |" do
      for _, name in ipairs(names_in(left)) do table.insert(names, name) end
    end
    return names
  end

  it("is an error with a remedy, for a hub, a strategy, a start and a drain", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    local names = names_in_manual()
    assert.equal(16, #names)
    local messages = cluster[1]:run(function(list)
      local hub, all = _G.assert(phub.start_link { hub_id = "h" }), {}
      local function note(_, err) table.insert(all, tostring(err)) end
      for _, name in ipairs(list) do
        note(phub.start_link { hub_id = "other", [name] = 1 })
        note(phub.start_link { hub_id = "other", migration_strategy = phub.strategy.migration.hot_swap { [name] = 1 } })
        note(hub:start_child({ id = "a", start = { "m", "f" } }, { [name] = 1 }))
        note(hub:drain { [name] = 1 })
      end
      return all
    end, names)
    for _, message in ipairs(messages) do assert.matches("lacks this option of ProcessHub: %a", message) end
  end)
end)
