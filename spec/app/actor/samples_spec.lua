-- The journals that actors of earlier releases have stored replay by the rules of those releases.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

describe("a journal of 0.3.0", function()
  after_each(os_process.finish)
  after_each(folders.remove)

  it("matches requests by method and host, and sorts as Lua does", function()
    local folder = folders.new()
    assert(os.execute(("install -Dm600 spec/app/samples/storage-actors/0.3.0.db %q/hub.db"):format(folder)))
    local p = os_process.lua(([[
      local sample = require "spec.app.samples.storage-actors"
      sample.is_fixed = true
      require "phub.actor".start { storage = %q }
      local got = assert(sample.pay(60000))
      print(got.charge, got.login, got.mail, got.noted, table.unpack(sample.sent))
    ]]):format(folder))
    assert.same({ code = 0 }, p:wait(), p.errors)
    assert.equal("https://bank.test/v1\thttps://shop.test/v1\thttps://mail.test/v2\tnil\thttps://mail.test/v2\n", p.out)
  end)
end)
