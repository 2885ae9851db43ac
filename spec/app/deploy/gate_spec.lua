-- A bad deploy stops at its first node, and the advised way back restores the children.
local command = require "spec.support.simulated_command"
local sites = require "spec.app.deploy.site"

local KINDS, open = sites.KINDS, sites.open

local BUGS = {
  { bug = "alter" },
  { bug = "start" },
  { bug = "crash" },
  { bug = "crash", crash_ms = 1500 },
  { bug = "migrate", version = 2 },
  { bug = "crash", version = 2, is_migrated = true },
}

for _, kind in ipairs(KINDS) do
  describe("a deploy with " .. kind.name, function()
    for number, release in ipairs(BUGS) do
      if release.bug == "migrate" or not kind.actors then
        it(("stops at the first node for bug %d, in %s, and can be taken back"):format(number, release.bug), function()
          local site <close> = open(kind)
          local crashed = release.bug == "crash" and site:ids_on(1) or {}
          local text = site:deploy_in_vain(release)
          assert(site:is_ready(2))
          assert(site:is_ready(1, "--ignore", "rejected_children"))
          if release.bug ~= "crash" then assert.same(site.counts, site:read()) end
          if release.is_migrated then
            assert.matches("states.md", text, 1, true)
            site:deploy { version = 3 }
          else
            assert.matches("with the previous code", text, 1, true)
            site:deploy({}, { 1 })
          end
          site:assert_restored(crashed)
          assert.equal(0, (command(site.cluster[1], { "status" })))
        end)
      end
    end
  end)
end
