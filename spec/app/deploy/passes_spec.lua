-- `phub ready` stops no correct deploy, rollback or fix.
local sites = require "spec.app.deploy.site"

local KINDS, open, on = sites.KINDS, sites.open, sites.on

for _, kind in ipairs(KINDS) do
  describe("a deploy with " .. kind.name, function()
    it("passes under load, and so do its rollback and the old code", function()
      local site <close> = open(kind)
      for _, release in ipairs { {}, { version = 2 }, { version = 3 } } do
        for number = 1, 3 do
          local client = site.cluster[number % 3 + 1]
          on(client, "begin_load", kind)
          site:deploy(release, { number })
          local added, err = on(client, "end_load")
          assert.is_falsy(err)
          for i, more in ipairs(added) do site.counts[i] = site.counts[i] + more end
        end
      end
      site:deploy({ version = 2 }, { 1 }) -- which meets newer states
      assert.same(site.counts, site:read())
    end)

    it("passes for a fix, and stops again for a fix that fails", function()
      local site <close> = open(kind)
      local bad = { bug = kind.actors and "migrate" or "start", version = 2 }
      site:deploy_in_vain(bad)
      site:deploy_in_vain(bad)
      site:deploy { version = 2 }
      assert.same(site.counts, site:read())
    end)

    if not kind.actors then
      it("passes if only the first start of each child fails", function()
        local site <close> = open(kind)
        site:deploy({ bug = "first_start" }, { 1 })
        assert.same(site.counts, site:read())
      end)

      it("passes without the children's module only if the operator says so", function()
        local site <close> = open(kind)
        site:restart(1, { bug = "no_module" })
        local is_ready, text = site:is_ready(1)
        assert.is_false(is_ready)
        assert.matches("its code does not load: [^\n]*counter", text)
        assert(site:is_ready(1, "--ignore", "rejected_children"))
        assert.same(site.counts, site:read())
      end)
    end

    for _, bug in ipairs(kind.actors and {} or { "start", "crash" }) do
      it(("only warns of %s on a node with a new name"):format(bug), function()
        local site <close> = open(kind)
        on(site.cluster:add(), "start", kind, { bug = bug })
        for _ = 1, 2 do
          local is_ready, text = site:is_ready(4)
          assert(is_ready, text)
          assert.matches("warning: [^\n]*the bug", text)
          site:restart(4, { bug = bug })
        end
      end)
    end
  end)
end
