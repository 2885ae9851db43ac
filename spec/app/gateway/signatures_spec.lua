-- Lists, records and maps in signatures, and the types of results and views.
-- quick: signatures
local gateway = require "spec.app.support.gateway"
local json = require "phub.json"
local shapes = require "phub.internal.shapes"
local signature = require "phub.internal.signature"
local testing = require "phub.testing"
local websocket = require "spec.app.support.websocket"

local APP = "spec/app/support/typed.lua"
local NO_NAME = ": name expected (a string of 1 to 255 bytes or an integer)"

describe("a signature", function()
  it("may have spaces anywhere, and its question mark on either side", function()
    assert.equal(0, #signature.parse " \n")
    local found = {}
    for i, param in ipairs(signature.parse " a:string,b ? : integer ,\nc: any ? , end?:boolean?, e: number [ ] ") do
      found[i] = ("%s %s %s"):format(param.name, param.shape.kind, param.is_optional)
    end
    assert.same({ "a string false", "b integer true", "c any true", "end boolean true", "e list false" }, found)
  end)

  it("is refused with the cause", function()
    for text, cause in pairs {
      ["a"] = '"NAME: TYPE" expected',
      ["a: string,"] = '"NAME: TYPE" expected',
      ["a: { b: int }"] = "b has the type int",
      ["a: [string]"] = "a: a type such as",
      ["a: string?[]"] = "an optional list is TYPE[]?",
      ["a: { b: any, b: any }"] = "the field b is listed twice",
      ["a: { b: any"] = '"," or "}" expected',
      ["a: { [integer]: any }"] = '"{ [string]: TYPE }" expected',
      ["a: any b: any"] = 'unexpected "b: any"',
      ["a: any ->"] = "the result: a type",
      [("a: {"):rep(10000)] = "deeper than 31 levels",
    } do
      assert.matches(cause, select(2, signature.parse(text)), 1, true)
    end
  end)

  it("accepts its own sample", function()
    local params = signature.parse "a: { b: integer[][], c: { [string]: any }, d: {} }[], e: string, f: name"
    assert(signature.bind(params, json.decode(shapes.sample { kind = "record", fields = params })))
  end)

  it("accepts the same names as a reference", function()
    local values = { "", " ", "a/b:c", "\0", ("x"):rep(255), ("é"):rep(128), 0, math.mininteger, 2.0, 2.5, false, {} }
    local cluster <close> = testing.cluster { nodes = 1 }
    local is_valid = cluster[1]:run(function(names)
      local Seat, verdicts = require "phub.actor"("seat", {}), {}
      for i, name in ipairs(names) do verdicts[i] = pcall(Seat, name) end
      return verdicts
    end, values)
    for i, value in ipairs(values) do
      assert.equal(is_valid[i], signature.bind(signature.parse "seat: name", { seat = value }) ~= nil, i)
    end
  end)

  it("is checked when its type is declared", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    local problems = cluster[1]:run(function()
      local function problem_of(options) return (select(2, pcall(require "phub.actor", "a", options))) end
      return {
        ["view_type needs a view"] = problem_of { view_type = "any" },
        ["option view_type: a string"] = problem_of { view = print, view_type = {} },
        ["view_type: n has the type int"] = problem_of { view = print, view_type = "{ n: int }" },
        ["n must be a string"] = problem_of { lists = { all = { query = print, params = "n: { from: integer }" } } },
        ["cannot have a result"] = problem_of { lists = { all = { query = print, params = "-> any" } } },
      }
    end)
    for expected, problem in pairs(problems) do assert.matches(expected, problem, 1, true) end
  end)
end)

describe("a gateway with --dev and nested signatures", function()
  local node
  lazy_setup(function() node = gateway.serve(APP, { secret = gateway.SECRET, args = { "--dev" } }) end)
  lazy_teardown(gateway.finish)

  it("names the path of a wrong argument over HTTP and sockets, and runs nothing", function()
    local socket = websocket.open(node)
    for _, case in ipairs {
      { "add", '{"items":{"sku":"a"}}', "items: list expected" },
      { "add", '{"items":[[1]]}', "items[0]: object expected" },
      { "add", '{"items":[{"sku":"a","count":1},{"sku":"b","count":1.5}]}', "items[1].count: integer expected" },
      { "add", '{"items":[{"sku":"a","count":null}]}', "items[0].count is missing" },
      { "add", '{"items":[[]]}', "items[0].sku is missing" },
      { "add", '{"items":[{"sku":"a","count":1,"free":true}]}', "items[0].free is unknown" },
      { "add", '{"items":[{"sku":"a","count":1,"tags":[false]}]}', "items[0].tags[0]: string expected" },
      { "share", '{"with":""}', "with" .. NO_NAME },
      { "share", '{"others":["a",1.5]}', "others[1]" .. NO_NAME },
      { "peek", '{"grid":[[1],{"1":1}]}', "grid[1]: list expected" },
      { "peek", '{"scores":{"a b":"1"}}', 'scores["a b"]: number expected' },
      { "peek", '{"scores":{"' .. ("é"):rep(9000) .. '":"1"}}', "scores[...]: number expected" },
    } do
      local expected = { 400, "argument " .. case[3] }
      local status, body = node:post("/cart/wrong/" .. case[1], case[2])
      assert.same(expected, { status, body.error.message })
      local answer = socket:send(('{"id":1,"call":"cart/wrong/%s","args":%s}'):format(case[1], case[2])):next()
      assert.same(expected, { answer.status, answer.error.message })
    end
    local refusal = select(2, node:post("/cart/wrong/add", '{"items":[{"sku":"a","count":1,"tags":["a",null]}]}'))
    assert.matches("items[0].tags[1]: null is allowed only", refusal.error.message, 1, true)
    assert.equal(404, (node:get "/cart/wrong"))
  end)

  it("gives the method values of the declared types, from a body or a URL", function()
    for _, case in ipairs {
      { "grid", "[[2.0],{}]", "[[2],[]]" },
      { "scores", "[]", "{}" },
      { "at", '{"x":1.0,"on":false}', '{"on":false,"x":1}' },
      { "rest", "[false,{}]", "[false,{}]" },
    } do
      assert.equal(case[3], (select(2, node:post("/cart/a/peek", ('{"%s":%s}'):format(case[1], case[2])))))
      assert.equal(case[3], (select(2, node:get(("/cart/a/peek?%s=%s"):format(case[1], case[2])))))
    end
    assert.equal(400, (node:get "/cart/a/peek?rest=[null]"))
    assert.equal(400, (node:get "/cart/a/peek?grid=word"))
  end)

  it("gives the method a name as a string, and reads it from a URL as text", function()
    assert.equal("7", (select(2, node:post("/cart/a/share", '{"with":7.0}'))))
    assert.equal("7", (select(2, node:get "/cart/a/share?others=[7]")))
    for _, text in ipairs { "7", "007", "1e3", "true", "null" } do
      assert.equal(text, (select(2, node:get("/cart/a/share?with=" .. text))))
    end
    assert.equal(400, (node:get "/cart/a/share?with="))
  end)

  it("logs a wrong result, and passes it on", function()
    assert.equal("x", (select(2, node:post("/cart/a/read", { value = "x" }))))
    node.process:expect_error "typed.lua:%d+: cart:read does not match its signature: result: integer expected"
  end)

  it("describes the types in OpenAPI", function()
    local paths = select(2, node:get "/_openapi").paths
    local function schema_of(part) return part.content["application/json"].schema end
    local INTEGER = { type = "integer", format = "int64" }
    local add = paths["/cart/{name}/add"].post
    local item = schema_of(add.requestBody).properties.items.items
    assert.same({ "sku", "count" }, item.required)
    assert.same({ type = "array", items = { type = "string" } }, item.properties.tags)
    assert.same(INTEGER, schema_of(add.responses["200"]))
    assert.same(INTEGER, schema_of(paths["/cart/{name}/read"].get.responses["200"]))
    assert.is_true(schema_of(paths["/cart/{name}/first"].post.responses["200"]).nullable)
    local name = paths["/cart/{name}/share"].get.parameters[2].schema
    assert.same({ type = "string", minLength = 1, maxLength = 255 }, name)
    local fields = schema_of(paths["/cart/{name}/give"].post.responses["200"]).properties
    assert.is_true(fields.names.nullable)
    assert.is_nil(fields.ids.nullable)
    assert.same({ total = INTEGER }, schema_of(paths["/cart/{name}"].get.responses["200"]).properties)
    assert.equal("number", schema_of(paths["/cart/{name}/peek"].get.parameters[3]).additionalProperties.type)
  end)
end)

describe("a typed application in a test", function()
  local function call_and_view(method, args, rehearse)
    local cluster <close> = testing.cluster { nodes = 1, actors = APP, rehearse = rehearse }
    local response = cluster[1]:request { path = "/cart/a/" .. method, json = json.object(args), backend = true }
    cluster[1]:request { path = "/cart/a", backend = true }
    return response.status
  end

  it("fails for a wrong result or view, but only with rehearse", function()
    for problem, case in pairs {
      ["result.ids[1]: integer expected"] = { "give", { ids = { 1, "2" } } },
      ["result.ids: list expected"] = { "give", { ids = json.object {} } },
      ["result is missing"] = { "read" },
      ["view.secret is unknown"] = { "show", { total = 1, secret = 2 } },
    } do
      assert.error_matches(function() call_and_view(case[1], { value = case[2] }, true) end, problem, 1, true)
      assert.equal(200, call_and_view(case[1], { value = case[2] }, false))
    end
  end)

  it("passes with right results, refusals and an optional nil", function()
    assert.equal(200, call_and_view("add", { items = { { sku = "a", count = 2 } } }, true))
    assert.equal(422, call_and_view("add", { items = {}, note = "refuse" }, true))
    assert.equal(200, call_and_view("first", {}, true))
    assert.equal(200, call_and_view("give", { value = { ids = {}, names = {} } }, true))
  end)

  it("offers its signatures to the console and to phub call", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = APP }
    local param, result, problem = cluster[1]:run(function()
      local function add(item)
        return require "phub.app.actor.command".call { id = "cart:a", method = "add", values = { { item } },
          options = {} }
      end
      local methods = require "phub.app.actor.overview".answer "types"[1].methods
      return methods[1].params[1], add { sku = "a", count = 2 }, select(2, add { sku = "a" }).message
    end)
    local written = "{ sku: string, count: integer, tags: string[]? }[]"
    assert.same({ name = "items", type = written, is_optional = false }, param)
    assert.same({ 2 }, result)
    assert.matches("note: string?): argument items[0].count is missing", problem, 1, true)
  end)
end)
