-- The texts of phub.json, which journals compare.
local core = require "phub.app.core"
local os_process = require "spec.support.os_process"
local json = require "phub".json

describe("phub.json", function()
  after_each(os_process.finish)

  -- Journals compare the texts. spec/upgrade/json_texts.lua shows where they differ.
  it("writes the texts and errors of 0.7.0 for generated values, if errors may show keys", function()
    local p = os_process.lua [[
      local crypto = require "phub.crypto"
      require "phub.app.core".show_values()
      print(crypto.hex(crypto.digest("sha256", table.concat(require "spec.support.json_texts"(1, 3000), "\n"))))]]
    assert.equal(0, p:wait(60000).code, p.errors)
    assert.equal("377e38b6e20c8d16278b18f1b9d0c87d80c5de7ae51c83dd2b4bfae161ada115\n", p.out)
  end)

  it("decodes objects that journals take for plain tables", function()
    local decoded = json.decode '{"a": {"b": 1}}'
    local function packed(value) return (core.once_pack(value, "value")) end
    assert.equal(core.once_hash(packed { a = { b = 1 } }), core.once_hash(packed(decoded)))
    assert.is_nil(select(2, core.once_check_spec(json.decode '{"id": "a", "start": ["m", "f", [{"x": 1}]]}')))
  end)
end)
