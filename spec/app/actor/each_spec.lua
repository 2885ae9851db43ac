-- skip: thread valgrind (a real node)
-- What `phub each` makes of its command line, and what it leaves behind.
-- quick: phub each
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local APP = [[
local actor = require "phub.actor"
for _, name in ipairs { "users", not os.getenv "REMOVED" and "user" or nil } do
  local User = actor(name, {})
  function User:set(plan) self.plan = plan end
  function User:begin() actor.task "drip" end
  function User:get() return self.plan end
  function User:ship(address) actor.task("ship", address) end
  function User.tasks.ship()
    actor.step("label", function() return "printed" end)
    error "a bug"
  end
  function User.tasks.drip()
    actor.step("mail", function() return "sent" end)
    require "phub.process".sleep(86400000)
  end
end
]]

describe("phub each", function()
  local dir, node

  local function phub(code, ...)
    local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } })
    process:close_stdin()
    local result = process:wait(2 * gateway.MS)
    local text = process.out .. process.errors
    if code then assert.equal(code, result.code, text) end
    return text
  end

  local function await(pattern, ...)
    local words = { ... }
    return eventually(function()
      local text = phub(nil, table.unpack(words))
      return text:match(pattern), text
    end, gateway.MS)
  end

  before_each(function()
    dir = folders.new()
    folders.write(dir .. "/app.lua", APP)
    node = gateway.serve(dir .. "/app.lua")
    node:await_ready()
    phub(0, "call", "user:ann", "set", "paid")
  end)

  after_each(function() gateway.finish() end)

  it("refuses a condition after --call, which would select everybody", function()
    for _, condition in ipairs { "plan=trial", "age>=3", "age<3" } do
      local said = phub(2, "each", "user", "--yes", "--file", dir .. "/job", "--call", "set", "free", condition)
      assert.matches("before --call", said, 1, true)
    end
    assert.equal("1\n", phub(0, "find", "user", "plan=paid", "--count"))
    phub(0, "each", "user", "--yes", "--file", dir .. "/job", "--call", "set", "--", "a=b")
    assert.equal("1\n", phub(0, "find", "user", "plan=a=b", "--count"))
    phub(0, "each", "user", "--yes", "--file", dir .. "/texts", "--call", "set", "/page?a=b", "YQ==", "<b>")
  end)

  it("acts on ids, and erases the replies of one actor after its deletion", function()
    local function backup()
      phub(0, "backup", dir .. "/backup")
      return folders.read(dir .. "/backup")
    end
    phub(0, "call", "user:bob", "set", "Quincelane")
    assert.matches("user:cy does not exist", phub(1, "each", "user:bob", "user:cy", "--yes", "--call", "get"))
    assert.matches("1 of 1 actor called", phub(0, "each", "user:bob", "user:bob", "--yes", "--call", "get"))
    assert.matches("1 of 2 actors deleted", phub(0, "each", "user:bob", "user:cy", "--yes", "--delete"))
    assert.truthy(backup():find "Quincelane")
    assert.matches("no condition", phub(2, "each", "user:ann", "plan=free", "--yes", "--delete"))
    assert.matches("not_found", phub(1, "each", "usr:bob", "--yes", "--delete", "--erase"))
    assert.matches("1 of 1 actor erased", phub(0, "each", "user:bob", "--yes", "--delete", "--erase"))
    assert.is_nil(backup():find "Quincelane")
    assert.equal("1\n", phub(0, "find", "user", "--count"))
  end)

  it("reads ids from lists as they come from Windows, and refuses such a line as an argument", function()
    for _, name in ipairs { "bob", "cy", "dan" } do phub(0, "call", "user:" .. name, "set", "free") end
    assert.matches("control character", phub(2, "each", "user:bob\r", "--yes", "--delete", "--erase"))
    assert.matches("the list is empty", phub(2, "each", "-", "--yes", "--delete"))
    folders.write(dir .. "/mixed.txt", "user:bob\nusers:bob\n")
    assert.matches("of the type user expected", phub(2, "each", dir .. "/mixed.txt", "--yes", "--delete"))
    folders.write(dir .. "/ids.txt", "\xEF\xBB\xBFuser:bob\r\n\r\nuser:cy \r\n")
    local piped = gateway.phub({ "each", dir .. "/ids.txt", "-", "user:cy", "--yes", "--delete", "--erase" },
      { env = { PHUB_NODE = node.name } })
    piped:write "user:dan\r\n"
    piped:close_stdin()
    assert.equal(0, piped:wait(2 * gateway.MS).code, piped.errors)
    assert.matches("3 of 3 actors erased", piped.out)
    assert.equal("1\n", phub(0, "find", "user", "--count"))
  end)

  it("erases the suspended task that is all that a deleted actor has left", function()
    phub(0, "call", "user:bob", "ship", "Quincelane")
    local task = await("_task%S+", "ps", "--suspended")
    phub(0, "stop", "user:bob", "--yes")
    assert.matches(task, phub(0, "ps", "--suspended"), 1, true)
    assert.matches("neither a state nor", phub(0, "each", "user:bob", "--yes", "--delete", "--erase"))
    eventually(function()
      phub(0, "backup", dir .. "/backup")
      return not folders.read(dir .. "/backup"):find "Quincelane"
    end, gateway.MS)
  end)

  it("quotes the file in the command that resumes", function()
    local said = phub(0, "each", "user", "--yes", "--file", dir .. "/ann's job", "--delete")
    assert.matches(([[--resume '%s/ann'\''s job']]):format(dir), said, 1, true)
  end)

  -- The sample plans to delete three users, and records cy as done. ann was restored, so she has a record `L`.
  it("resumes a file of format 1 with the directory of 0.5.0 for which it was written", function()
    assert(os.execute(("install -Dm600 spec/app/samples/each-1/hub.db %q/sample/hub.db"):format(dir)))
    node = gateway.serve(dir .. "/app.lua", { storage = dir .. "/sample" }):await_ready()
    local unexpired = folders.read "spec/app/samples/each-1/job.txt":gsub("(\nkey %x+) %d+", "%1 " .. os.time())
    folders.write(dir .. "/job", unexpired)
    assert.equal("3\n", phub(0, "find", "user", "--count"))
    assert.matches("does not name its cluster", phub(0, "each", "--resume", dir .. "/job", "--yes"))
    assert.equal("1\n", phub(0, "find", "user", "--count"))
    assert.matches("cy", phub(0, "find", "user"), 1, true)
  end)

  it("deletes the tasks of a removed type with all of its actors", function()
    phub(0, "call", "user:bob", "begin")
    phub(0, "call", "users:bob", "begin")
    local task = await("(_task[^,]*), waiting", "why", "user:bob")
    local other_task = await("(_task[^,]*), waiting", "why", "users:bob")
    node.process:kill()
    node.within = { "env", "REMOVED=1" }
    node:start():await_ready()
    phub(0, "each", "user", "plan=paid", "--yes", "--file", dir .. "/some", "--delete")
    assert.matches(task, phub(0, "ps"), 1, true)
    phub(0, "each", "user", "--yes", "--file", dir .. "/all", "--delete")
    local children = phub(0, "ps", "--all")
    assert.not_matches("user:", children)
    assert.matches(other_task, children, 1, true)
  end)
end)
