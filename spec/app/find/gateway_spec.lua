-- extra: needs Node
-- Lists and queries over HTTP.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local uv = require "luv"

local APP = [[
  local actor, find = require "phub.actor", require "phub.app.find"
  local function constant(query) return { query = function() return query end } end
  local Note = actor("note", {
    public = { put = "owner: string, rank: number, done: boolean", hold = "on: boolean", binary = "" },
    lists = {
      mine = { query = function(user) return user and { where = { { "owner", "=", user.sub } } } end },
      some = { params = "done: boolean, from: number?, owner: string?", query = function(_, p)
        return { where = { { "done", "=", p.done }, { "rank", ">=", p.from, optional = true },
          { "owner", "=", p.owner, optional = true } } }
      end },
      claimed = { query = function(user)
        return { where = { { "owner", "=", user.owner or user.team.owner } } }
      end },
      top = constant { order = "-rank", select = { "rank" }, limit = 2 },
      counted = { count = true, query = function(user)
        return { where = { { "owner", "=", user.sub } }, limit = 1 }
      end },
      leaky = constant { order = "secret", select = { "rank" } },
      typo = constant { wehre = {} },
      newer = constant { min_version = 2 },
      broken = { query = function() error "classified" end },
    },
  })
  function Note:put(owner, rank, done)
    self.owner, self.rank, self.done, self.secret = owner, rank, done, "classified"
  end
  require "phub.gateway".route("GET /found/{by}", function(request)
    local user = request.user or assert(require "phub.gateway".verify(request.query.link))
    local found, err = Note[request.params.by] { where = { { "owner", "=", user.owner } } }
    return { json = found or err.message }
  end)
  function Note:binary() return Note("\xFF"):put("binary", 0, false) end

  -- Finds can be held, and are counted meanwhile.
  local execute, is_held, running = find.execute, false, 0
  function Note:hold(on)
    is_held = on
    return running
  end
  function find.execute(...)
    running = running + 1
    while is_held do require "phub".process.sleep(5) end
    running = running - 1
    return execute(...)
  end ]]

describe("the gateway's lists", function()
  local node, ann

  local function names(path)
    local status, body = node:get("/_list/note/" .. path, ann)
    assert.equal(200, status, path)
    return require "spec.app.support.items".names(body.rows), body.next
  end

  setup(function()
    local file = folders.new() .. "/notes.lua"
    folders.write(file, APP)
    node, ann = gateway.serve(file, { secret = gateway.SECRET }):await_ready(), gateway.as "ann"
    for rank, owner in ipairs { "ann", "é&'", "ann" } do
      assert.equal(200, (node:post("/note/n" .. rank .. "/put", { owner = owner, rank = rank, done = rank == 3 })))
    end
  end)
  teardown(gateway.finish)

  it("show only what the list selects, to whom it allows", function()
    assert.same({ rows = { { name = "n1", fields = {} }, { name = "n3", fields = {} } } },
      (select(2, node:get("/_list/note/mine", ann))))
    assert.same({ rank = 3 }, select(2, node:get("/_list/note/top", ann)).rows[1].fields)
    assert.equal(403, (node:get "/_list/note/mine"))
    assert.equal(401, (node:get("/_list/note/top", { Authorization = false })))
    assert.equal(403, (node:post("/_find/note", {}, ann)))
  end)

  it("count the rows of all pages, if the list or a backend's query asks for that", function()
    local first = select(2, node:get("/_list/note/counted", ann))
    assert.same({ 1, 2 }, { #first.rows, first.count })
    assert.equal(2, select(2, node:get("/_list/note/counted?after=" .. first.next, ann)).count)
    assert.same({ rows = {}, count = 0 }, (select(2, node:get("/_list/note/counted", gateway.as "nobody"))))
    assert.equal(400, (node:get("/_list/note/top?count=true", ann)))
    assert.equal(2, select(2, node:post("/_find/note", { where = { owner = "ann" }, count = true })).count)
    assert.is_nil(select(2, node:post("/_find/note", { count = false })).count)
    assert.equal(400, (node:post("/_find/note", { count = 1 })))
  end)

  it("never take a claim for a range", function()
    local function get(claims)
      claims.sub, claims.exp = "eve", os.time() + 600
      return node:get("/_list/note/claimed", { Authorization = "Bearer " .. gateway.jwt(claims) })
    end
    for _, claims in ipairs { { owner = "ann" }, { team = { owner = "ann" } } } do
      assert.equal(2, #select(2, get(claims)).rows)
    end
    for _, claims in ipairs { { owner = {} }, { owner = { from = "" } }, { team = { owner = {} } } } do
      local status, body = get(claims)
      assert.equal(400, status)
      assert.matches("where.owner", body.error.message)
    end
  end)

  it("leave a route no claim to take for a range either", function()
    local function token_of(owner) return gateway.jwt { sub = "eve", exp = os.time() + 600, owner = owner } end
    assert.equal(2, (select(2, node:get("/found/count?link=" .. token_of "ann"))))
    for _, owner in ipairs { {}, { from = "" } } do
      local token = token_of(owner)
      assert.matches("where.owner", (select(2, node:get("/found/find", { Authorization = "Bearer " .. token }))))
      assert.matches("where.owner", (select(2, node:get("/found/count?link=" .. token))))
    end
  end)

  it("take typed parameters, a cursor and a lower limit", function()
    assert.equal("n2", (names "some?done=false&from=1.5"))
    assert.equal("n2", (names "some?done=false&owner=%C3%A9%26'"))
    local first, after = names "top?limit=1"
    assert.same({ "n3", "n2 n1", "n3 n2" }, { first, names("top?after=" .. after), (names "top?limit=5000") })
    assert.equal(400, (node:get("/_list/note/mine?after=" .. after, ann)))
  end)

  it("tell the user's mistakes from the application's", function()
    for expected, paths in pairs {
      [400] = { "some", "some?done=1", "some?done=true&done=false", "some?done=true&from=null", "top?order=secret",
        "some?done=true&from={}", "some?done=true&owner=%00", "some?done=true&owner=" .. ("x"):rep(256),
        "top?limit=0", "top?limit=x", "top?after=", "top?after=00ff" },
      [404] = { "none", "top/more" }, [500] = { "leaky", "typo", "broken" }, [503] = { "newer" },
    } do
      for _, path in ipairs(paths) do
        local status, body = node:get("/_list/note/" .. path, ann)
        assert.equal(expected, status, path)
        assert.not_matches("classified", body.error.message)
      end
    end
    node.process:expect_error "select must include the field of order"
    for _, body in ipairs { "[]", '{"where": [1]}', '{"timeout": "x"}', '{"where": {"rank": [1]}}' } do
      assert.equal(400, (node:post("/_find/note", body)), body)
    end
  end)

  it("are described in /_openapi, and offered by the JavaScript client", function()
    local paths = select(2, node:get "/_openapi").paths
    assert.same({ name = "done", ["in"] = "query", required = true, schema = { type = "boolean" } },
      paths["/_list/note/some"].get.parameters[1])
    assert.is_table(paths["/_find/note"].post.requestBody)
    local script = ([[
      import { connect } from "%s/lua/phub/app/gateway/client/client.js";
      const client = connect("%s", { token: process.env.PHUB_GATEWAY_SECRET });
      const list = await client.list("note", "some", { done: false, owner: "é&'", from: undefined, after: null });
      const found = await client.find("note", { where: { rank: { from: 3 } }, after: null });
      console.log(list.rows[0].name + " " + list.next + " " + found.rows[0].fields.secret);
    ]]):format(uv.cwd(), node.url)
    assert.equal("n2 null classified", gateway.javascript("--input-type=module", "-e", script):line(gateway.MS))
  end)

  it("refuse a null in the map of a backend, and the JavaScript client sends no missing value", function()
    for where, expected in pairs {
      ['{"owner": null}'] = 400, ['{"done": true, "owner": null}'] = 400,
      ['{"rank": {"from": 1, "below": null}}'] = 400,
      ['[["owner", "=", "ann"]]'] = 400, ["{}"] = 200, ["null"] = 400,
      ['{"rank": {}}'] = 400, ['{"rank": []}'] = 400,
    } do
      assert.equal(expected, (node:post("/_find/note", ('{"where": %s}'):format(where))), where)
    end
    local script = ([[
      import { connect } from "%s/lua/phub/app/gateway/client/client.js";
      const client = connect("%s", { token: process.env.PHUB_GATEWAY_SECRET });
      const wheres = [{ owner: undefined }, { owner: null }, { rank: { from: 1, below: undefined } }];
      const errors = await Promise.all(wheres.map((where) => client.find("note", { where }).catch((error) => error)));
      console.log(errors.map((error) => error.name + " " + error.message.split(" ")[0]).join(", "));
    ]]):format(uv.cwd(), node.url)
    assert.equal("TypeError where.owner, TypeError where.owner, TypeError where.rank.below",
      gateway.javascript("--input-type=module", "-e", script):line(gateway.MS))
  end)

  it("survive a name that is not UTF-8", function()
    node:post "/note/n1/binary"
    assert.equal("\u{FFFD}", (names "some?done=false&owner=binary"))
  end)

  it("run four at once and one for each user, while calls go on", function()
    local function hold(on) return (select(2, node:post("/note/n1/hold", { on = on }))) end
    local pending = {}
    hold(true)
    for i = 1, 4 do
      pending[i] = node:connect():send("GET", "/_list/note/top", nil, gateway.as("user" .. i))
      eventually(function() return hold(true) == i end)
      if i == 1 then assert.equal(503, (node:get("/_list/note/top", gateway.as "user1"))) end
    end
    assert.equal(503, (node:post "/_find/note"))
    assert.equal(4, hold(false))
    for _, connection in ipairs(pending) do assert.equal(200, (connection:response())) end
    assert.equal(200, (node:post "/_find/note"))
  end)
end)
