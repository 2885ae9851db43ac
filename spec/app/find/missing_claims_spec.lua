-- Lists for users whose tokens lack a claim, or for whom a lookup fails.
local folders = require "spec.support.folders"
local testing = require "phub.testing"

-- Each is the body of a function that returns `where`.
local REFUSED = {
  org = { "return { org = user.org }", "return { org = user.org, team = user.team, level = { below = os.time() } }",
    "return { org = user.org and user.org:lower() }", "return { level = tonumber(user.org) }",
    "return { org = user.org and 'org-' .. user.org }", "return user.org", "return { org = user.org and user.org.id }",
    "return { level = { from = 1, below = user.org } }", "return user.staff and {} or { org = user.org }",
    "Log('a'):count(user) return { org = user.org }",
    "return { org = user.org, team = Log('c'):count 'red', level = Log('c'):count(1) }",
    "return { org = user.org, team = db:read('teams')[1].team, level = #http.request { url = URL }.body }" },
  ["meta.org"] = { "return { org = user.meta.org }" },
  ["groups.1"] = { "return { org = user.groups[1] }" },
  blank = { "return { org = user.blank }" },
}
local SERVED = {
  ["a b"] = { "return { org = user.org or {} }", "return user.hidden and { org = 'none' } or {}",
    "return user.filter or {}", "return { org = params.org }",
    "for _ in ipairs(user.groups) do return { org = 'none' } end return {}",
    "if user.staff then Log('staff'):count() end return {}",
    "if user.staff then http.request { url = URL } db:read 'staff' end return {}",
    "for _ = 1, 999 do user = user.act if not user then return {} end end http.was_endless = true" },
  a = { "return { org = user.org or 'acme' }", "return user.role == 'admin' and {} or { org = user.sub }",
    "return user.team and { team = user.team } or { org = user.sub }",
    "return user.team and { team = user.team, org = 'globex' } or { org = 'acme' }",
    "return { org = json.decode(json.encode(user)).sub }", "return { org = Log('b'):count(user).sub }",
    "local where = Log('b'):count { level = 1 } where.org = user.org or 'acme' return where",
    "shared.org = user.org or 'acme' return shared" },
}
local UNAVAILABLE = {
  exit = { "return { org = Log('d'):fail() }", "local me = Log('d'):fail() return { org = me and me.org }",
    "local team = Log('d'):fail() return { org = team and Log('unasked'):count(team) }",
    "return { org = Log('d'):fail(), level = Log('e'):count(1) }" },
  noconnection = { "local reply = http.request { url = DOWN } return { org = reply and reply.body }" },
  sql = { "local rows = db:read 'broken' return { org = rows and rows[1].org }" },
}
local TOLERATED = {
  ["a b"] = { "return { org = Log('d'):fail() or {} }", "Log('d'):fail() return {}",
    "return { org = Log('d'):refuse() }",
    "for _ = 1, 999 do if not Log('d'):fail() then return {} end end http.was_endless = true" },
  a = { "return { org = Log('d'):fail() or 'acme' }", "Log('d'):fail() return { org = Log('d'):count 'acme' }" },
}

local APP = [[
  local actor, json = require "phub.actor", require "phub.json"
  local http, URL, DOWN = require "phub.http", "http://teams.example/", "http://down.example/"
  local db, shared = require "phub.sql".pool(), {}
  local Log = actor("log", { state = { calls = 0 } })
  function Log:count(user)
    self.calls = self.calls + 1
    return user or self.calls
  end
  function Log.fail() error "a bug" end
  function Log.refuse() return nil, "no_org" end
  local function list(where)
    return { params = "org: string?", query = function(...) return { where = where(...) } end }
  end
  local Bill = actor("bill", { lists = { %s } })
  function Bill:put(org) self.org, self.level = org, 1 end ]]

describe("a list", function()
  local cluster
  local names, requests = {}, {}

  local function get(code, user)
    user = user or { sub = "acme", meta = { plan = "free" }, groups = {}, blank = require "phub.json".null }
    return cluster[1]:request { path = "/_list/bill/" .. names[code], user = user }
  end

  setup(function()
    local lists = {}
    for _, group in ipairs { REFUSED, SERVED, UNAVAILABLE, TOLERATED } do
      for _, codes in pairs(group) do
        for _, code in ipairs(codes) do
          names[code] = "list" .. #lists
          table.insert(lists, ("%s = list(function(user, params) %s end)"):format(names[code], code))
        end
      end
    end
    local file = folders.new() .. "/app.lua"
    folders.write(file, APP:format(table.concat(lists, ",\n")))
    cluster = testing.cluster { nodes = 1, actors = file,
      http = function(request)
        table.insert(requests, "http")
        if request.url:find "down" then return { unsent = true } end
        return { body = "x" }
      end,
      sql = function(text)
        table.insert(requests, text)
        if text == "broken" then return nil, { sqlstate = "57014" } end
        return { { team = "red" } }
      end }
    cluster[1]:run(function()
      local Bill = require "phub.actor" "bill"
      assert(Bill "a":put "acme")
      assert(Bill "b":put "globex")
    end)
  end)
  before_each(function() requests = {} end)
  teardown(function()
    cluster:close()
    folders.remove()
  end)

  local function calls_of(name)
    return cluster[1]:run(function(log) return require "phub.actor" "log"(log):count() - 1 end, name)
  end

  it("refuses a user without the claim that it filters by, and repeats no call to find that out", function()
    for claim, codes in pairs(REFUSED) do
      for _, code in ipairs(codes) do
        local response = get(code)
        assert.equal(403, response.status, code)
        assert.matches("the claim " .. claim .. ",", response.json.error.message, 1, true)
      end
    end
    assert.equal(1, calls_of "a")
    assert.same({ "teams", "http" }, requests)
    assert.equal("b", get(REFUSED.org[1], { sub = "bob", org = "globex" }).json.rows[1].name)
  end)

  it("serves a user whose absent claims remove no condition", function()
    for expected, codes in pairs(SERVED) do
      for _, code in ipairs(codes) do
        local response = get(code)
        assert.equal(200, response.status, code)
        assert.equal(expected, require "spec.app.support.items".names(response.json.rows), code)
      end
    end
    assert.equal(0, calls_of "staff")
    assert.same({}, requests)
    assert.is_nil(cluster[1]:run(function() return require "phub.http".was_endless end))
  end)

  it("is unavailable if a failed lookup has removed a condition, and repeats no request to find that out", function()
    for expected, codes in pairs(UNAVAILABLE) do
      for _, code in ipairs(codes) do
        local response = get(code)
        assert.equal(503, response.status, code)
        assert.equal(expected, response.json.error.code, code)
      end
    end
    assert.same({ 1, 0, 2 }, { calls_of "e", calls_of "unasked", #requests })
  end)

  it("is served after a refusal, and after a failure that the query handles", function()
    for expected, codes in pairs(TOLERATED) do
      for _, code in ipairs(codes) do
        local response = get(code)
        assert.equal(200, response.status, code)
        assert.equal(expected, require "spec.app.support.items".names(response.json.rows), code)
      end
    end
    assert.is_nil(cluster[1]:run(function() return require "phub.http".was_endless end))
  end)
end)
