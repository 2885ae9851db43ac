-- slow: needs Chromium and PostgreSQL
-- timeout: 600
-- Each view of the console gets the same awkward values. They are entered in the form in which they must be shown.
local browsers = require "spec.support.browser"
local commands = require "spec.support.commands"
local console_page = require "spec.support.console_page"
local consoles = require "spec.support.console"
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local MS = gateway.MS
local SMALL = {
  "3", "3.0", "-0.0", "0.30000000000000004", "9223372036854775807", '{"$lua":"nan"}', '{"$lua":"-inf"}', "false",
  '"10005"', '{"$bytes":"ff00"}', '"... neither a start nor an end is missing ..."', ('"%s..."'):format(("x"):rep(97)),
  '"{1, ...}"', '[1.0,{"k":{"$bytes":"fe"}}]', '{"$table":[[2,"x"]]}',
}
local LARGE = { ('"{%s"'):format(("y"):rep(2000)), ('{"$bytes":"%s"}'):format(("fe"):rep(2000)),
  ("[%s2.0]"):format(("0.30000000000000004,"):rep(100)) }
local ALL = table.move(LARGE, 1, #LARGE, #SMALL + 1, { table.unpack(SMALL) })

-- A shortened value keeps its delimiters, and has a mark beside it.
local function assert_excerpt(i, shown, is_marked)
  if i <= #SMALL then return assert.same({ ALL[i], false }, { shown, is_marked }) end
  local is_table = ALL[i]:find "^%["
  local start, closing = shown:match(is_table and "^(.*)()%.%.%.$" or '^(.*)("}?)%.%.%.$')
  assert.is_true(is_marked and #start > 90 and #start < #ALL[i], shown)
  assert.equal(ALL[i]:sub(1, #start), start)
  if not is_table then assert.equal(ALL[i]:match '"}?$', closing) end
end

describe("the console's values", function()
  local browser, database

  setup(function()
    browser = browsers.start()
    database = servers.postgres()
  end)

  teardown(function()
    if browser then browser:stop() end
    database:stop()
    gateway.finish()
  end)

  for _, storage in ipairs { "a directory", "PostgreSQL" } do
    describe("with " .. storage, function()
      local node, console, view

      local function call(id, method, args)
        return console:post("/api/call", { id = id, method = method, args = args, key = method .. args:sub(1, 80) })
      end

      -- { text, is_marked } of the elements, once there are so many. Spreading over lines is undone.
      local function read(selector, count)
        return eventually(function()
          local found = view.page:run(([[return [...document.querySelectorAll(%q)].map(element => [
            [...element.querySelectorAll('.value, a')].map(part => part.textContent).join('')
              .replace(/\n */g, '').replaceAll('": ', '":'),
            element.querySelector('.cut') !== null])]]):format(selector))
          return #found == count and found, ("%d of %s in: %s"):format(#found, selector, view:text "body")
        end, MS)
      end

      local function assert_excerpts(selector, is_newest_first)
        for at, found in ipairs(read(selector, #ALL)) do
          assert_excerpt(is_newest_first and #ALL + 1 - at or at, found[1], found[2])
        end
      end

      -- Of a text with all values as its arguments.
      local function assert_arguments(selector, count)
        local text, is_marked = table.unpack(read(selector, count or 1)[1])
        local small = ("spoil(%s, "):format(table.concat(SMALL, ", "))
        assert.same({ small, true }, { text:sub(1, #small), is_marked })
        local large = { text:match('^("{y+"%.%.%.), (.-}%.%.%.), (%[.-%.%.%.)%)', #small + 1) }
        for i = 1, #LARGE do assert_excerpt(#SMALL + i, large[i], true) end
      end

      setup(function()
        local url = storage == "PostgreSQL" and database.url or nil
        node = gateway.serve("spec/app/support/exhibits.lua", { storage = url }):await_ready()
        console = consoles.start(node.name, "--write")
        view = console_page(browser:open(console.address))
        view:see("exhibit", "nav")
      end)

      teardown(function() view.page:ask("/url", { url = "about:blank" }) end)

      it("are exact in Live tail, as arguments, results and reasons", function()
        view:visit "tail?target=exhibit&messages=on"
        view:see "Waiting for methods"
        for i, text in ipairs(ALL) do
          assert.equal(200, (call("exhibit:all", "put", ('"v%02d", %s'):format(i, text))))
        end
        assert_excerpts("td:nth-child(5)", true)
        for at, found in ipairs(read("td:nth-child(3)", #ALL)) do
          assert_excerpt(#ALL + 1 - at, found[1]:match '^"v%d+"(.*)', found[2])
        end
        view:picture "values-tail"
        view:visit "tail?target=exhibit:no"
        view:see "Waiting for methods"
        for _, text in ipairs(ALL) do call("exhibit:no", "refuse", text) end
        assert_excerpts("td:nth-child(5)", true)
      end)

      it("are whole in the state, in rows and in a call's result", function()
        local members = {}
        for i, text in ipairs(ALL) do members[i] = ('"v%02d":%s'):format(i, text) end
        view:visit "actor?id=exhibit:all"
        assert.same({ { ("{%s}"):format(table.concat(members, ",")), false } }, read(".state", 1))
        local list = ("[%s]"):format(table.concat(ALL, ","))
        view:click "Call a method"
        view:type("dialog select", "echo")
        view.page:run(("document.querySelector('dialog input').value = %q"):format(list))
        view:click "Review"
        view:click "Call"
        view:see("has returned", "dialog")
        assert.same({ { list, false } }, read("dialog pre", 1))
        view:visit "actor?id=exhibit:all&tab=rows"
        for i, found in ipairs(read("td + td", #ALL)) do assert.same({ ALL[i], false }, found) end
      end)

      it("are exact in the type's list, and in phub find --json", function()
        view:visit "actors?type=exhibit&order=v02"
        assert_excerpts "td + td"
        view:picture "values-list"
        local function find(...)
          local command = commands.phub { "find", "exhibit", "--json", "--at", node.name, ... }
          assert.equal(0, command:wait(MS).code, command.errors)
          return command.out
        end
        local names, members = {}, {}
        for i, text in ipairs(ALL) do
          names[i] = ("v%02d"):format(i)
          members[i] = ('"%s":%s'):format(names[i], text)
        end
        local line = '{"name":"all","fields":{%s,%s,%s},"left_out":["v06","v07","v10","v14","v15","v16","v17","v18"]}\n'
        assert.equal(line:format(table.concat(members, ",", 1, 5), table.concat(members, ",", 8, 9),
          table.concat(members, ",", 11, 13)), find "v02=3")
        assert.equal(('{"name":"all","fields":{%s}}\n'):format(table.concat(members, ",")),
          find("--select", table.concat(names, ","), "--order=v01"))
      end)

      it("are exact in the history, also where one replaces a similar one", function()
        for _, text in ipairs(ALL) do call("exhibit:one", "put", '"v", ' .. text) end
        view:visit "actor?id=exhibit:one&tab=history"
        assert_excerpts("ins", true)
        call("exhibit:one", "put", '"v", true')
        view:visit "actor?id=exhibit:one&tab=history"
        assert_excerpts("del", true)
        view:picture "values-history"
      end)

      it("are exact in a journal, and before and after Abandon", function()
        call("exhibit:bad", "spoil", table.concat(ALL, ", "))
        view:visit "actor?id=exhibit:bad"
        view:see "Suspended run"
        assert_arguments ".timeline li:first-child"
        for i, found in ipairs(read(".timeline li.done:nth-child(n+3)", #ALL)) do
          local argument, reply = found[1]:match "^a call to exhibit:mirror with echo%((.*)%): (.*)$"
          assert_excerpt(i, argument, found[2])
          assert_excerpt(i, reply, found[2])
        end
        view:picture "values-journal"
        view:click "Abandon"
        assert_arguments "dialog pre"
        view:picture "values-abandon"
        view:click "Abandon"
        view:see("This was discarded", "dialog")
        assert_arguments "dialog pre"
      end)

      it("are exact in a failing cast", function()
        call("exhibit:sender", "pass_on", ("[%s]"):format(table.concat(SMALL, ",")))
        view:visit "actor?id=exhibit:sender"
        local expected = ("drop([%s])exhibit:wall"):format(table.concat(SMALL, ","))
        assert.same({ { expected, false } }, read(".casts p", 1))
      end)
    end)
  end
end)
