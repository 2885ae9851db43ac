-- phub.log in a program without actors.
local cluster = require "spec.support.cluster"
local commands = require "spec.support.commands"
local json = require "dkjson"
local os_process = require "spec.support.os_process"

local PRELUDE = 'local phub, log = require "phub", require "phub.log" local process = phub.process\n'

-- The output of a program, and its log without the times.
local function run(code, env)
  local p = os_process.lua(PRELUDE .. code, { env = env or { PHUB_LOG = false } })
  assert.same({ code = 0 }, p:wait(), p.errors)
  return p.out, (p.errors:gsub("%d%d%d%d%-%S+Z ", ""))
end

local function decode_lines(text)
  local lines = {}
  for line in text:gmatch "[^\n]+" do
    assert.is_number(utf8.len(line))
    lines[#lines + 1] = assert(json.decode(line), line)
  end
  return lines
end

local function json_lines(code)
  return decode_lines(select(2, run(code, { PHUB_LOG = false, PHUB_LOG_FORMAT = "json" })))
end

describe("phub.log", function()
  after_each(commands.finish)

  it("shows info unless PHUB_LOG says otherwise, and leaves phub's level alone", function()
    local code = [[
      log.error("e", { n = 1, ok = false }) log.warn "w" log.info "i" log.debug "d"
      require "phub.core".log("info", "own")
      print(phub.metrics().log_errors_total)]]
    local e, w, i, own = 'app error: e {"n":1,"ok":false}\n', "app warn: w\n", "app info: i\n", "phub info: own\n"
    assert.same({ "0\n", e .. w .. i }, { run(code) })
    for level, expected in pairs { [" "] = e .. w .. i, Warning = e .. w, error = e,
      debug = e .. w .. i .. "app debug: d\n" .. own } do
      assert.equal(expected, select(2, run(code, { PHUB_LOG = level })))
    end
  end)

  it("writes the same line if it is called with a colon", function()
    assert.same({ "", 'app info: paid {"n":1}\n' }, { run 'log:info("paid", { n = 1 })' })
  end)

  it("writes any value as valid JSON, and never raises", function()
    local lines = json_lines [[
      local text = 'a"\n\tb\0\31{"x":1}\255\u{2028}\27'
      local cycle = {} cycle[1] = cycle
      log.warn(text, { level = "error", text = text, nan = 0 / 0, list = { 1, { a = true } }, [7] = 1.5, cycle = cycle,
        fn = print, named = setmetatable({}, { __tostring = function() return "name" end }),
        broken = setmetatable({}, { __tostring = error }), err = select(2, phub.json.decode "{") })
      log.info()
      log.info({ 1 }, "no table")]]
    local fields = lines[1].fields
    assert.same({ "warn", 'a" <- b  {"x":1}\u{FFFD}  ' }, { lines[1].level, lines[1].message })
    assert.same({ "error", 'a"\n\tb \31{"x":1}\u{FFFD} \27', { 1, { a = true } }, 1.5, "name" },
      { fields.level, fields.text, fields.list, fields["7"], fields.named })
    for _, name in ipairs { "fn", "broken" } do assert.is_string(fields[name], name) end
    assert.is_nil(fields.nan)
    assert.is_table(fields.cycle[1][1])
    assert.matches("invalid_json", fields.err)
    assert.same({ "nil", {}, { value = "no table" } }, { lines[2].message, lines[2].fields, lines[3].fields })
  end)

  it("cuts long values and lines, and marks omitted fields", function()
    local lines = json_lines [[
      local many = {}
      for i = 1, 300 do many["f" .. i] = i end
      log.info(("€"):rep(5000), many)
      log.info(("\n"):rep(5000), { long = ("€"):rep(5000), escaped = ("\1"):rep(5000) })
      log.info(("x"):rep(900))]]
    assert.same({ 1, true }, { lines[1].fields.f1, lines[1].fields["..."] })
    assert.equal("...", (lines[1].message:gsub("€", "")))
    assert.equal(("€"):rep(65) .. "...", lines[2].fields.long)
    assert.equal(900, #lines[3].message)
  end)

  it("keeps the JSON type of a field and of its members, whatever their size", function()
    local lines = json_lines [[
      for _, count in ipairs { 1, 3, 5, 50, 5000 } do
        local order, prices = { customer = "ann", items = {}, rate = 0 / 0 }, {}
        for i = 1, count do
          order.items[i] = { sku = "SKU-100" .. i, title = "A shirt", quantity = i }
          prices["item" .. i] = i
        end
        order.parent = count > 1 and order or nil
        log.info("order", { count = count, order = order, items = order.items, prices = prices })
      end]]
    assert.equal(5, #lines)
    assert.same({ customer = "ann", items = { { sku = "SKU-1001", title = "A shirt", quantity = 1 } } },
      lines[1].fields.order)
    for _, line in ipairs(lines) do
      local fields = line.fields
      assert.same({ "object", "array", "object" }, { getmetatable(fields.order).__jsontype,
        getmetatable(fields.items).__jsontype, getmetatable(fields.prices).__jsontype })
      assert.same({ "ann", 1, 1 }, { fields.order.customer, fields.order.items[1].quantity, fields.items[1].quantity })
      assert.equal(fields.count > 1 or nil, fields["..."])
      assert.equal(fields.count >= 50 or nil, fields.prices["..."])
      for _, name in ipairs { "order", "items", "prices" } do assert.is_true(#json.encode(fields[name]) <= 200) end
    end
  end)

  it("names the child, also in its future.async, unless the program does", function()
    local lines = json_lines [[
      local room = { init = function() return {} end, handle_call = function()
        log.info "called"
        phub.future.async(function() phub.future.async(log.info, "nested"):await() end):await()
        log.info("other", { child = "b" })
        return true
      end }
      package.loaded.room = { start = function() return phub.gen_server.start_link(room) end }
      assert(phub.start_link { hub_id = "h" })
      assert(phub.call("h", { id = "a", start = { "room", "start", {} } }, "go"))]]
    assert.same({ "a", "a", "b" }, { lines[1].fields.child, lines[2].fields.child, lines[3].fields.child })
  end)

  it("counts equal lines, but tells pids apart", function()
    local _, errors = run [[for _ = 1, 3 do log.info "<a@b.1>" log.info "<a@b.2>" end]]
    assert.equal("app info: <a@b.1>\napp info: <a@b.2>\n" ..
      "app info: <a@b.1> (repeated 2 times)\napp info: <a@b.2> (repeated 2 times)\n", errors)
  end)

  it("gives the fields to log_to, and drops the receiver's own lines", function()
    local out, errors = run [[
      phub.run(function()
        local main = process.self()
        phub.log_to(function(line)
          log.info "loop"
          phub.future.async(log.info, "loop"):await()
          process.send(main, line)
        end)
        for n = 1, 3 do
          log.info("line", { n = { n } })
          local line = process.receive()
          print(line.message, line.fields.n[1])
        end
      end)]]
    assert.same({ "line\t1\nline\t2\nline\t3\n", "" }, { out, errors })
  end)

  it("keeps its lines apart from phub's, which `phub logs` shows after a flood", function()
    local c = cluster.start(1, { env = { PHUB_LOG = false } })
    finally(function() c:stop() end)
    c[1]:eval [[
      local core, log = require "phub.core", require "phub.log"
      core.log("error", "first")
      for i = 1, 1500 do log.info("tick", { i = i }) end
      core.log("error", "second")
      log.error "hub h: child x has failed"]]
    local function phub(...)
      local p = commands.phub({ ... }, { env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = c[1].address } })
      p:wait(commands.MS)
      return p.out .. p.errors
    end
    local lines = decode_lines(phub("logs", "--json"))
    assert.equal(1002, #lines)
    assert.same({ "first", { i = 502 }, "second" }, { lines[1].message, lines[2].fields, lines[1001].message })
    assert.matches(' app info: tick {"i":1500}\n%S+ %S+ error: second\n%S+ %S+ app error: hub h: child x has failed\n$',
      phub "logs")
    assert.not_matches("child x has failed", phub("why", "x"))
  end)
end)
