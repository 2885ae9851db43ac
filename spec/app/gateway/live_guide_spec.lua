-- The tracker of doc/guide/live.md, on slow simulated nodes.
local folders = require "spec.support.folders"
local testing = require "phub.testing"

describe("the guide's tracker", function()
  after_each(folders.remove)

  it("has one owner, keeps the inboxes current through a crash, and withdraws a removed member's copies", function()
    local path = folders.new() .. "/tracker.lua"
    folders.write(path, folders.read "doc/guide/live.md":match "```lua\n(.-)```")
    local cluster <close> = testing.cluster { nodes = 3, actors = path, delays = { network = 5, sync = 5 } }
    local function call(user, method, args)
      return cluster[1]:request { method = "POST", path = "/project/" .. method, json = args, user = user }.status
    end
    local function change(method, args) assert.equal(200, call("ann", method, args), method) end
    local function watch(user, target) return assert(cluster[1]:watch { actor = target, user = user }) end
    local function titles(stream)
      cluster:sleep(2000)
      local message, list = table.remove(stream:take()), {}
      if message.error then return message.error.code end
      for i, issue in ipairs(message.view) do list[i] = issue.title end
      return table.concat(list, " ")
    end

    local inbox = watch("bob", "/inbox/bob/assigned")
    assert.equal("", titles(inbox))
    for _, project in ipairs { "app", "web" } do
      change(project .. "/create")
      assert.same({ 422, 403 }, { call("bob", project .. "/create"), call("bob", project .. "/add", { title = "" }) })
      change(project .. "/invite", { user = "bob" })
      for id = 1, 3 do
        change(project .. "/add", { title = "new" })
        change(project .. "/edit", { id = id, title = project .. id, assignee = "bob" })
      end
    end
    local page = watch("bob", "/project/web/page?last=2")
    assert.same({ "web2 web3", "app1 app2 app3 web1 web2 web3" }, { titles(page), titles(inbox) })
    change("web/delete", { id = 3 })
    change("app/edit", { id = 1, title = "hers", assignee = "ann" })
    assert.same({ "web1 web2", "app2 app3 web1 web2" }, { titles(page), titles(inbox) })
    change("web/remove", { user = "bob" })
    cluster[2]:kill()
    cluster:sleep(30000)
    assert.equal("forbidden", titles(watch("bob", "/project/web/page?last=2")))
    assert.equal("app2 app3", titles(watch("bob", "/inbox/bob/assigned")))
    assert.equal(422, call("ann", "web/edit", { id = 1, title = "secret", assignee = "bob" }))
  end)
end)
