-- A value that is missing never widens a query.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local items = require "spec.app.support.items"
local testing = require "phub.testing"

-- Each is a `where`, under the names that its list shows, or under its status.
local CASES = {
  a = {
    '{ { "org", "=", user.sub } }', '{ { "org", "=", Member(user.sub):echo "acme" } }',
    '{ { "org", "=", user.sub }, { "org", "=", params.org, optional = true } }',
    '{ { "level", ">=", 0 }, { "level", "<", 9 }, { "level", "<", 2, optional = true } }',
    '{ { "org", "=", Member(user.sub):fail() or "acme" } }',
  },
  ["a b"] = {
    '{ { "org", "=", user.org, optional = true } }', '{ { optional = true, "org", "=", Member(user.sub):refuse() } }',
  },
  [""] = { '{ { "org", "=", user.sub }, { "org", "=", "globex" } }', '{ { "org", "=", false } }' },
  [400] = { '{ { "org", "=", user.groups } }', '{ { "org", "=", { from = "" }, optional = true } }' },
  [403] = {
    '{ { "org", "=", user.org } }', '{ { "level", "=", 1 }, { "org", "=", ({})[user.sub], optional = false } }',
    '{ { "level", "<", params.org } }', '{ { "org", "=", Member(user.sub):echo() } }',
    '{ { "org", "=", Member(user.sub):refuse() } }',
  },
  [500] = {
    "{}", "{ org = user.org }", "{ org = user.sub }", '{ { "level", "=", 1 }, org = user.sub }',
    '{ user.org and {}, { "level", "=", 1 } }', '{ { "level", "=", 1 }, nil, { "level", "=", 1 } }', "{ false }",
    '{ "org", "=", user.sub }', '{ { "org", user.sub } }', '{ { "level", ">", 1 } }', '{ { user.org, "=", 1 } }',
    '{ { "level", ">=", 1, "<", 2 } }', '{ { "org", "=", user.org, optinal = true } }',
    '{ { "org", "=", user.org, optional = "no" } }',
  },
  [503] = {
    '{ { "org", "=", Member(user.sub):fail() } }', '{ { optional = true, "org", "=", Member(user.sub):fail() } }',
    '{ { "org", "=", http.request { url = "http://down.example/" } } }',
  },
}

local APP = [[
  local actor, http = require "phub.actor", require "phub.http"
  local Member = actor("member", {})
  function Member:echo(value) return value end
  function Member.fail() error "a bug" end
  function Member.refuse() return nil, "no_org" end
  function Member:search(query) return select(2, actor "bill".find(query)).message end
  local function list(where)
    return { params = "org: string?", query = function(...)
      runs = (runs or 0) + 1
      return { where = where(...) }
    end }
  end
  local Bill = actor("bill", { lists = { %s } })
  function Bill:put(org, level) self.org, self.level = org, level end ]]

local function file_of(text)
  local file = folders.new() .. "/app.lua"
  folders.write(file, text)
  return file
end

describe("a query", function()
  local cluster
  local names = {}

  setup(function()
    local lists = {}
    for _, codes in pairs(CASES) do
      for _, code in ipairs(codes) do
        names[code] = "list" .. #lists
        table.insert(lists, ("%s = list(function(user, params) return %s end)"):format(names[code], code))
      end
    end
    cluster = testing.cluster { nodes = 1, actors = file_of(APP:format(table.concat(lists, ",\n"))),
      http = function() return { unsent = true } end }
    cluster[1]:run(function()
      assert(actor "bill" "a":put("acme", 1))
      assert(actor "bill" "b":put("globex", 2))
    end)
  end)
  teardown(function()
    cluster:close()
    folders.remove()
  end)

  it("of a list runs once, and has each of its conditions or no rows", function()
    local count = 0
    for expected, codes in pairs(CASES) do
      for _, code in ipairs(codes) do
        local user = { sub = "acme", groups = {} }
        local response = cluster[1]:request { path = "/_list/bill/" .. names[code], user = user }
        assert.equal(expected, response.status == 200 and items.names(response.json.rows) or response.status, code)
        count = count + 1
      end
    end
    assert.equal(count, cluster[1]:run(function() return _G.runs end))
  end)

  it("of a list refuses a backend in the same way", function()
    local path = "/_list/bill/" .. names['{ { "level", "<", params.org } }']
    local response = cluster[1]:request { path = path, backend = true }
    assert.equal(403, response.status)
    assert.matches("filters by level.*optional = true", response.json.error.message)
  end)

  it("of a method is refused with its line, and with what to write instead", function()
    local function search(where)
      return cluster[1]:run(function(given) return actor "member"(1):search { where = given } end, where)
    end
    assert.matches("app.lua:6: .*where.org: .*optional = true", search { { "org", "=" } })
    assert.matches("app.lua:6: .*leave where out", search {})
    local message = search { org = "secret", level = { from = 777, below = 888 } }
    assert.equal('where = { { "level", ">=", ... }, { "level", "<", ... }, { "org", "=", ... } }',
      message:match "app.lua:6: .* write (.*)")
  end)
end)

describe("a stored run of 0.10.0", function()
  after_each(folders.remove)

  local SAMPLE = "spec/app/samples/rules/listed_conditions"

  it("ends after its maps have been rewritten as lists", function()
    local text, count = folders.read(SAMPLE .. ".lua"):gsub('{ status = "open" }', '{ { "status", "=", "open" } }')
    assert.equal(3, count)
    local file = file_of((text:gsub('require "case"', 'require "spec.app.samples.rules.case"')))
    local cluster <close> = testing.cluster { nodes = 1, actors = file, from = SAMPLE .. ".phub" }
    cluster:sleep(5 * 60000)
    assert.equal("finished", cluster[1]:run(function() return actor "log"(1):last() end))
  end)
end)
