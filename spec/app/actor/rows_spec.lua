-- actor.rows: what the model in rows_model_spec.lua does not cover.
-- quick: rows
local actor = require "phub.actor"
local core = require "phub.core"
local folders = require "spec.support.folders"
local indexes = require "phub.app.rows.index"
local phub = require "phub"
local testing = require "phub.testing"

local MIB = 1 << 20

-- One node whose type `box` runs the functions of `scripts` as methods. `options` adds to those of the type.
local function start(scripts, options, cluster_options)
  local folder = folders.new()
  cluster_options = cluster_options or {}
  cluster_options.nodes, cluster_options.timeout = 1, 600000
  function cluster_options.setup()
    local all = { rows = { map = {}, log = { keep = 100 } } }
    for name, value in pairs(options or {}) do all[name] = value end
    local Box = actor("box", all)
    for name, script in pairs(scripts) do Box[name] = function(self, ...) return script(self, ...) end end
    actor.start { storage = folder }
  end
  return testing.cluster(cluster_options)
end

local function call(cluster, method, ...)
  return cluster[1]:run(function(...)
    local box = actor "box"("b", { timeout = 60000 })
    return box[method](box, ...)
  end, ...)
end

local function restart(cluster)
  cluster[1]:kill()
  cluster[1]:start()
end

local function keys(_, name) return (select(2, actor.rows(name or "map"):list { first = 1000 })) end

describe("rows", function()
  after_each(folders.remove)

  it("save the changes to a table from get until put, delete or clear detach it", function()
    local c <close> = start { get = function(_, key) return actor.rows "map":get(key) end, change = function()
      local rows, given = actor.rows "map", { n = 1 }
      for key = 1, 3 do rows:put(key, given) end
      given.n = 9
      local first, second = rows:get(1), rows:get(2.0)
      first.n, second.n = 2, 2
      rows:put(2, { n = 3 })
      second.n, rows:list()[3].n = 4, 4
      return { first == rows:get(1), rows:list()[1].n }
    end }
    assert.same({ true, 2 }, (call(c, "change")))
    restart(c)
    assert.same({ { n = 2 }, { n = 3 }, { n = 1 } }, { call(c, "get", 1), call(c, "get", 2), (call(c, "get", 3)) })
  end)

  it("make a method that changes nothing else an effect, which runs once", function()
    local c <close> = start { keys = keys, add = function() return actor.rows "map":append(true) end,
      add_and_fail = function()
        _G.assert(actor "box" "other":add())
        error "a bug"
      end }
    assert.is_true(select(2, call(c, "add_and_fail")).suspended)
    c:sleep(10000)
    assert.same({ 1 }, (c[1]:run(function() return actor "box" "other":keys() end)))
  end)

  it("end with stop_child, also while keys keep the register", function()
    local c <close> = start { keys = keys, add = function() return actor.rows "map":append(true) end }
    c[1]:run(function()
      _G.assert(actor "box"("b", { key = "k" }):add())
      _G.assert(phub.stop_child("actors", "box:b", { awaitable = true })):await()
    end)
    assert.same({ {}, 1 }, { call(c, "keys"), (call(c, "add")) })
  end)

  it("are converted by migrate_row when they are read, and saved with the new version when they change", function()
    local options = {}
    local c <close> = start({
      put = function(_, key, value) actor.rows "map":put(key, value) end,
      add = function(_, key) actor.rows "map":get(key).cents = actor.rows "map":get(key).cents + 1 end,
      all = function() return (actor.rows "map":list()) end,
    }, options)
    call(c, "put", 1, { euros = 1 })
    call(c, "put", 2, { euros = 2 })
    options.state_version, options.migrate_state = 2, function() end
    function options.migrate_row(collection, value, from)
      _G.assert(collection == "map" and from == 1)
      value.cents, value.euros = value.euros * 100, nil
    end
    restart(c)
    call(c, "add", 1)
    assert.same({ { cents = 101 }, { cents = 200 } }, (call(c, "all")))
  end)

  it("are listed in one page whether they are saved, of an old version, written or attached", function()
    local options, long = {}, ("k"):rep(255)
    local c <close> = start({
      put = function(_, key, value) actor.rows "map":put(key, value) end,
      change_and_list = function()
        local rows = actor.rows "map"
        rows:put(3, "written")
        rows:get(4).is_attached = true
        return (rows:list())
      end,
    }, options)
    call(c, "put", math.mininteger, "old")
    options.state_version, options.migrate_state = 2, function() end
    function options.migrate_row(_, value) return value .. " and migrated" end
    restart(c)
    for key, value in pairs { "saved", false, "replaced", {}, [long] = "long" } do call(c, "put", key, value) end
    assert.same({ "old and migrated", "saved", false, "written", { is_attached = true }, "long" },
      (call(c, "change_and_list")))
  end)

  it("refuse a put beyond the limits only before the method's first effect, also in a replay", function()
    local c <close> = start { keys = keys, put = function(_, name, key, bytes)
      actor.rows(name):put(key, ("x"):rep(bytes))
    end, grow = function()
      actor.rows "map":get "small".text = ("x"):rep(MIB - 100)
    end, fill = function()
      for key = 1, 64 do actor.rows "map":put(key, ("x"):rep(MIB - 10000)) end
      actor.rows "map":put("small", {})
    end, around_effect = function(self)
      local rows, large = actor.rows "map", ("x"):rep(MIB - 100)
      self.before = pcall(rows.put, rows, "before", large)
      actor.step("wait", function() phub.process.sleep(5000) end)
      self.after = pcall(rows.put, rows, "after", large)
    end, state = function(self) return self end }
    assert.equal("too_large", select(2, call(c, "put", "map", 1, MIB + 1)).reason)
    assert.is_true(call(c, "fill"))
    assert.equal("too_large", select(2, call(c, "put", "map", 65, MIB - 100)).reason)
    assert.equal("too_large", select(2, call(c, "grow")).reason)
    for key = 1, 2 do assert.is_true(call(c, "put", "log", key, 300000)) end
    assert.equal("too_large", select(2, call(c, "put", "log", 3, 300000)).reason)
    assert.same({ 1, 2 }, (call(c, "keys", "log")))
    c[1]:run(function() actor "box"("b", { cast = true }):around_effect() end)
    c:sleep(1000)
    restart(c)
    assert.same({ before = false, after = true }, (call(c, "state")))
    assert.is_true(call(c, "put", "map", 1, 10))
  end)

  it("keep a step's changes to a table from get in a replay and a rehearsal", function()
    local c <close> = start({ fill = function()
      for key = 1, 3 do actor.rows "map":put(key, { due = true }) end
    end, pay = function()
      for key = 1, 3 do
        local order = actor.rows "map":get(key)
        order.is_begun, order.temporary = key == 2 or nil, key == 2 and print or nil
        actor.step("charge", function()
          core.log("warn", "charged")
          if key < 3 then order.receipt, order.due = { key }, nil end
        end)
        order.is_done, order.temporary = true, nil
      end
      actor.step("wait", function() phub.process.sleep(5000) end)
    end, all = function() return (actor.rows "map":list()) end }, nil, { rehearse = true })
    call(c, "fill")
    c[1]:run(function() actor "box"("b", { cast = true }):pay() end)
    c:sleep(1000)
    restart(c)
    assert.same({ { receipt = { 1 }, is_done = true }, { receipt = { 2 }, is_begun = true, is_done = true },
      { due = true, is_done = true } }, (call(c, "all")))
    assert.equal(3, select(2, c:log():gsub("charged", "")))
  end)

  it("name the program's line and the mistake", function()
    local mistakes = {
      ["has no collection \"mesages\""] = function() actor.rows "mesages" end,
      ["call get with a colon"] = function() actor.rows "map".get(1) end,
      ["a key is an integer or a string of up to 255 bytes, got a fraction"] = function() actor.rows "map":get(1.5) end,
      ["got one of 256 bytes"] = function() actor.rows "map":put(("x"):rep(256), 1) end,
      ["its keys must be integers"] = function() actor.rows "log":put("a", 1) end,
      ["append: a value expected"] = function() actor.rows "log":append() end,
      ["did you mean last?"] = function() actor.rows "map":list { lasts = 1 } end,
      ["an integer from 0 to 1000"] = function() actor.rows "map":list { first = 1001 } end,
      ["either first or last"] = function() actor.rows "map":list { first = 1, last = 1 } end,
      ["does not work inside a step"] = function() actor.step("s", function() actor.rows "map":put(1, 1) end) end,
    }
    local c <close> = start { try = function(_, text) return tostring(select(2, pcall(mistakes[text]))) end }
    for text in pairs(mistakes) do
      assert.matches("rows_spec.lua:%d+: .*" .. text:gsub("%p", "%%%0"), (call(c, "try", text)))
    end
    assert.error_matches(function() actor("bad_rows", { rows = { "messages" } }) end, "rows maps names to options")
    assert.error_matches(function() actor("bad_rows", { rows = { log = { keep = 0 } } }) end, "rows.log: option keep")
  end)

  it("are compared by a rehearsal", function()
    local counter = 0
    assert.error_matches(function()
      local c = start({ add = function()
        actor.step("effect", function() end)
        counter = counter + 1
        actor.rows "map":put("n", counter)
      end }, nil, { rehearse = true })
      local _ <close> = setmetatable({}, { __close = function() c:close() end })
      call(c, "add")
    end, "the row n of map differs")
  end)
end)

describe("an index of rows", function()
  it("equals a sorted list after random changes, and leaves the original of a clone as it is", function()
    testing.seeds(2, function(seed)
      math.randomseed(seed)
      local index, has, listed = indexes.new {}, {}, {}
      for round = 1, 30 do
        local original, before = index, listed
        index, listed = index:clone(), {}
        for _ = 1, 600 do
          local key = math.random(5) == 1 and tostring(math.random(300)) or math.random(-1500, 1500)
          has[key] = math.random(30) > round or nil
          if has[key] then index:insert(key) else index:remove(key) end
        end
        for key in pairs(has) do listed[#listed + 1] = key end
        table.sort(listed, core.row_key_is_less)
        assert.equal(table.concat(before, " "), table.concat(original:first(nil, nil, 9999), " "))
        assert.equal(table.concat(listed, " "), table.concat(index:last(nil, nil, 9999), " "))
        local low = math.random(#listed)
        local high = math.random(low, #listed)
        local expected = table.concat(listed, " ", low, high - 1)
        assert.equal(expected, table.concat(index:first(listed[low], listed[high], 9999), " "))
        assert.equal(expected, table.concat(index:last(listed[low], listed[high], 9999), " "))
      end
    end, (require "spec.support.seed"))
  end)
end)
