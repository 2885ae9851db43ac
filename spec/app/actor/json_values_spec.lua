-- JSON values come back from an actor as they went in.
local folders = require "spec.support.folders"
local core = require "phub.core"
local json = require "phub.json"
local seed = require "spec.support.seed"
local testing = require "phub.testing"
local values = require "phub.app.once.base.values"

local APP = [[
local actor = require "phub.actor"
local SHAPE = "{ seats: { [string]: string }, rows: { note: string? }[], tags: string[] }"
local EMPTY = {}
local Doc = actor("doc", { state = { count = 0, seats = {} }, rows = { copies = {} }, reads = { "get", "plan" },
  view_type = SHAPE, view = function(self) return { seats = self.seats, rows = { EMPTY }, tags = EMPTY } end,
  public = { put = "value: any", get = "", seat = "-> { [string]: string }", plan = "-> " .. SHAPE, cut = "",
    mean = "how: string",
    echo = "value: { user: { name: string? }, sums: { [string]: integer }, rest: { [string]: any } }" } })
function Doc:echo(value) return value end
function Doc:put(value)
  self.value = value
  actor.rows "copies":put(1, value)
  actor.after(10, "remind", {}, value)
  return value.phone == nil and next(value, next(value)) == nil
end
function Doc:remind(_, value) self.reminded = value end
function Doc:get() return { self.value, actor.rows "copies":get(1), self.reminded, self.count } end
function Doc:seat()
  table.insert(self.seats, "ann")
  return self.seats
end
function Doc:plan() return { seats = self.seats, rows = { EMPTY }, tags = EMPTY } end
function Doc:cut() return { [("é"):sub(1, 1)] = ("café"):sub(1, 4) } end
function Doc:nan() return 0 / 0 end
function Doc:mean(how)
  self.count = self.count + 1
  if how == "refused" then return nil, "no", { 0 / 0 } end
  if how == "inner" then return math.type((assert(Doc "other":nan()))) end
  if how == "late" then assert(Doc "other":seat()) end
  return how == "number" and 0 / 0 or { 1 / 0 }
end
]]

local function random_document(depth)
  local kind = math.random(depth == 0 and 3 or 6)
  if kind <= 3 then return ({ json.null, 1, "x" })[kind] end
  local document = kind == 4 and {} or json.object()
  for i = 1, math.random(0, 10) do
    document[kind == 4 and i or ("k"):rep(math.random(0, 50))] = random_document(depth - 1)
  end
  return document
end

describe("a null member", function()
  local function saved(value) return (core.once_unpack(values.pack(value, "value"))) end

  it(("survives copies and saves of random documents (seed %d)"):format(seed), function()
    math.randomseed(seed)
    for _ = 1, 200 do
      local text = json.encode(random_document(3))
      local document = json.decode(text)
      local copy = saved(core.copy(document))
      collectgarbage "step"
      assert.same({ text, text }, { json.encode(document), json.encode(copy) })
      assert.is_true(core.equals_packed(copy, values.pack(document, "value")))
    end
  end)

  it("gives way to a value, whether or not a save comes between", function()
    for _, pass in ipairs { core.copy, saved, json.object } do
      local document = json.decode '{"a":null,"b":null}'
      document.a = 1
      document = pass(document)
      assert.equal('{"a":1,"b":null}', json.encode(document))
      document.a = nil
      assert.equal('{"a":null,"b":null}', json.encode(document))
    end
  end)

  it("makes a state differ, but not the digest of a request", function()
    for _, texts in ipairs { { '{"a":1}', '{"a":1,"b":null}' }, { "{}", '{"b":null}' } } do
      local without, with = json.decode(texts[1]), json.decode(texts[2])
      assert.is_false(core.equals_packed(without, values.pack(with, "value")))
      assert.is_false(core.equals_packed(with, values.pack(without, "value")))
      assert.equal(values.digest(values.pack(without, "value")), values.digest(values.pack(with, "value")))
    end
  end)
end)

describe("a client", function()
  local cluster

  local function request(path, body, key)
    local response = cluster[1]:request { path = "/doc/" .. path, body = body, method = body and "POST" or "GET",
      backend = true, headers = { ["Idempotency-Key"] = key } }
    return response.body:gsub("\n$", ""), response.status
  end

  setup(function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, APP)
    cluster = testing.cluster { nodes = 1, actors = file }
  end)

  teardown(function()
    cluster:close()
    folders.remove()
  end)

  it("gets null members back from a state, a row and a timer, also after a restart", function()
    local text = '{"inner":{"":null,"a,b;é":null},"phone":null}'
    assert.equal("true", (request("a/put", '{"value":' .. text .. "}")))
    cluster[1]:stop()
    cluster[1]:start()
    cluster:sleep(100)
    assert.equal(("[%s,%s,%s,0]"):format(text, text, text), (request "a/get"))
  end)

  it("cannot store a null member for which a signature has no place", function()
    local given = '{"rest":{"a":null},"sums":{"b":1,"c":null},"user":{"is_admin":null,"name":null},"x":null}'
    local expected = '{"rest":{"a":null},"sums":{"b":1},"user":{"name":null}}'
    assert.equal(expected, (request("a/echo", '{"value":' .. given .. "}")))
  end)

  it("gets objects for declared maps and records, and the actor's tables stay as they are", function()
    local expected = '{"rows":[{}],"seats":%s,"tags":[]}'
    assert.equal(expected:format "{}", (request "b/plan"))
    assert.equal('{"1":"ann"}', (request("b/seat", "")))
    for _, path in ipairs { "b/plan", "b", "b" } do assert.equal(expected:format '{"1":"ann"}', (request(path))) end
  end)

  it("gets U+FFFD for half a character", function()
    assert.equal('{"\u{FFFD}":"caf\u{FFFD}"}', (request("c/cut", "")))
  end)

  it("gets 500 for a result that JSON cannot hold, which rolls the method back unless it has had an effect", function()
    request("d/put", '{"value":{}}')
    cluster:sleep(100)
    local outcomes = {}
    for i, how in ipairs { "number", "table", "refused", "inner", "late" } do
      local _, status = request("d/mean", ('{"how":"%s"}'):format(how), how == "table" and "key" or nil)
      outcomes[i] = status .. " " .. json.decode((request "d/get"))[4]
    end
    assert.same({ "500 0", "500 0", "500 0", "200 1", "500 2" }, outcomes)
  end)
end)
