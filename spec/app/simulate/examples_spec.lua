-- extra: simulates the examples, and the programs of the README and the guide
-- timeout: 600
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local support = require "spec.app.simulate.support"

local RUNS = os.getenv "SIMULATE_RUNS" or "3"

after_each(support.finish)

describe("phub simulate passes the example", function()
  local RULES = { ["agent/agent"] = "agent", ["auction/auction"] = "auction", ["shop/shop"] = "shop" }
  for name in ("agent/agent auction/auction demo/wallet deploy/house game/game shop/bank shop/shop"):gmatch "%S+" do
    it(name, function()
      local args = { "simulate", ("examples/%s.lua"):format(name), "--strict", "--runs", RUNS }
      if RULES[name] then table.insert(args, ("--rules=examples/%s/rules.lua"):format(RULES[name])) end
      local process = gateway.phub(args)
      assert.equal(0, process:wait(600000).code, process.out .. process.errors)
    end)
  end
end)

describe("the rules find", function()
  local function assert_found(example, right, wrong, expected)
    local original = folders.read(("examples/%s/%s.lua"):format(example, example))
    local app, count = original:gsub(right:gsub("%p", "%%%0"), wrong)
    assert.equal(1, count)
    local code, out = support.simulate(support.save(app, folders.read(("examples/%s/rules.lua"):format(example))))
    assert.equal(1, code, out)
    assert.matches("error: rule: [^\n]*" .. expected, out)
  end

  it("an auction that pays the wrong user", function()
    assert_found("auction", "Wallet(self.seller,", "Wallet(self.leader,", "is off by")
  end)

  it("a shop that charges too little", function()
    assert_found("shop", "self.quantity * Order.PRICE", "self.quantity", "the money is off")
  end)
end)

describe("phub simulate passes the program", function()
  -- For programs without public methods: the rules, by a method that the program defines.
  local BANK = "http = function() return { json = { access_token = 't', receipt = 'r' } } end"
  local RULES = {
    ["Cart:add(product, count)"] = "calls = { ['cart.add'] = 'product: name, count: integer' }",
    ["Trip:book(out, back)"] = "calls = { ['trip.book'] = 'out: name, back: name' }",
    ["User:export()"] = "calls = { ['user.export'] = '' }, " .. BANK,
    ["Order:pay(amount, card)"] = "calls = { ['order.pay'] = 'amount: integer, card: string' }, " .. BANK,
    ["Desk:ask(question)"] = "calls = { ['desk.ask'] = 'question: string' }, " .. BANK,
    ["Gift:send(from, to)"] = "calls = { ['gift.send'] = 'from: name, to: name' }",
  }

  -- A block with a comma after its file's name continues the last one. A script with a cluster has a function `app`.
  local function programs_of(page)
    local programs = {}
    for code in folders.read(page):gmatch "```lua\n(.-)```" do
      if code:find "^%-%- [%w_]+%.lua," then code = table.remove(programs) .. code end
      table.insert(programs, (code:gsub("\nlocal cluster <close>.*", "\napp()")))
    end
    return programs
  end

  local pages, unused = { "README.md" }, {}
  for _, name in ipairs(folders.names "doc/guide") do table.insert(pages, "doc/guide/" .. name) end
  for method in pairs(RULES) do unused[method] = true end

  for _, page in ipairs(pages) do
    for number, code in ipairs(programs_of(page)) do
      local rules = code:find "public = " and ""
      for method in code:gmatch "function (%w+:[%w_]+%b())" do
        rules = RULES[method] or rules
        unused[method] = nil
      end
      if rules then
        it(("%d of %s"):format(number, page), function()
          local folder = support.save(code, "return { " .. rules .. " }")
          local status, out, errors = support.simulate(folder, "--strict --runs " .. RUNS)
          assert.equal(0, status, out .. errors)
        end)
      end
    end
  end

  it("for each of these rules", function() assert.same({}, unused) end)
end)
