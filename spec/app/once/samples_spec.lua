-- What each release has stored for exactly_once children stays valid.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local sample = require "spec.app.samples.storage-once"
local phub = require "phub"

package.loaded["spec.support.storage-once"] = sample -- the name in the stored child specs

describe("the keys, the journal and the outbox", function()
  after_each(folders.remove)

  for _, release in ipairs { "0.2.0", "0.3.0" } do
    it("of " .. release .. " take effect once", function()
      local folder = folders.new()
      assert(os.execute(("install -Dm600 spec/app/samples/storage-once/%s.db %q/hub.db"):format(release, folder)))
      sample.is_fixed = true
      local hub = assert(phub.start_link { hub_id = "h", storage = folder })
      finally(function() hub:stop() end)
      assert.equal(1, sample.call("wallet", 1, "deposit"))
      assert.equal("key_reused", select(2, sample.call("wallet", 1, "bad")).code)
      assert.equal("first 11", sample.call("order", "pay", "payment"))
      eventually(function() return sample.call("wallet", 0) == 111 end, 60000)
    end)
  end
end)
