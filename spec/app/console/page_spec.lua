-- slow: needs Chromium
-- timeout: 600
-- The console as its users see it.
local url = require "socket.url"
local browsers = require "spec.support.browser"
local consoles = require "spec.support.console"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local NEWSLETTER = "spec/app/support/newsletter.lua"

local MS = gateway.MS
local MARKUP = [[<img src=x onerror=alert(1)><i>&amp;'#?%41+]]

describe("the console's page", function()
  local node, console, browser, page

  local function see(text, selector)
    eventually(function()
      local shown = page:run(("return document.querySelector(%q).innerText"):format(selector or "main"))
      return shown:find(text, 1, true), ("%s is not in: %s"):format(text, shown)
    end, MS)
  end

  local function click(text)
    eventually(function()
      local has_clicked, problem = pcall(page.click, page, text)
      return has_clicked, has_clicked or ("%s, in: %s"):format(problem, page:run "return document.body.innerText")
    end, MS)
  end

  local function fill(selector, text)
    page.elements = {}
    page:type(selector, text)
  end

  local function visit(view)
    page:run(("document.querySelector('main').replaceChildren(); location.hash = %q"):format("#/" .. view))
  end

  local function call(name, method, args)
    return node:post(("/subscriber/%s/%s"):format(url.escape(name), method), args or {})
  end

  local function state_of(id) return console:ask("state", { id = id }) end

  setup(function()
    local static = folders.new()
    folders.write(static .. "/index.html", "<!doctype html><body>another origin")
    node = gateway.serve(NEWSLETTER, { args = { "--static", static } })
    console = consoles.start(node.name, "--write")
    browser = browsers.start()
    page = browser:open(console.address)
    see "Nothing is wrong"
  end)

  teardown(function()
    if browser then browser:stop() end
    gateway.finish()
  end)

  it("draws its plots, and keeps the token out of its address and of cookies", function()
    see "20 per second"
    assert.same({ "#/", "", 3 },
      page:run "return [location.hash, document.cookie, document.querySelectorAll('.plot:has(canvas)').length]")
    eventually(function()
      node:post("/archive/a/put", {})
      return page:run "return parseFloat(document.querySelector('.legend b').innerText) > 0"
    end, MS)
  end)

  it("shows what takes the memory of a node", function()
    node:post("/archive/a/put", {})
    click "Usage"
    see "Busiest"
    see "archive\t"
    see "Memory\tUnread"
    see "Stored\tReplies"
  end)

  it("filters, orders and pages actors, and restores the view from its URL", function()
    node:post("/list/news/import", { count = 300 })
    eventually(function() return console:ask("count", { type = "subscriber", where = {} }) == 300 end, MS)
    visit "actors?type=subscriber"
    see "300 actors"
    fill(".filter input", 'plan="pro plus" points >= 10\n')
    see "97 actors"
    click "points"
    click "points ↑"
    see("user300", "td")
    click "Next"
    see("user150", "td")
    page:ask("/refresh", { now = true })
    see("user150", "td")
    fill(".filter input", " points>1\n")
    see "FIELD>=VALUE or FIELD<VALUE expected"
  end)

  it("shows names, states and errors full of markup as text in every view", function()
    local function see_markup(selector)
      see(MARKUP, selector)
      assert.equal(0, page:run "return document.querySelectorAll('main img, i').length")
    end
    visit "tail?target=subscriber"
    see("", ".card")
    call(MARKUP, "note", { text = MARKUP, times = 1 })
    see_markup "table"
    visit "actors?type=subscriber"
    see_markup "td"
    click(MARKUP)
    see_markup ".state"
    click "Rows"
    see_markup "td + td"
    click "History"
    see_markup "td:has(ins)"
    call(MARKUP, "fail", { text = MARKUP })
    click "State"
    see_markup ".timeline .notice"
    click "Overview"
    see_markup ".problems"
    click "subscriber.fail"
    see_markup ".notice"
  end)

  it("follows a state, and calls a method by keyboard after a confirmation", function()
    fill("main", "/subscriber:ann\n")
    see "no saved state"
    fill("header button", "\n")
    fill("dialog input[required]", "7\n")
    see("award(nil, 7)", "dialog")
    assert.is_false(state_of "subscriber:ann")
    fill("dialog .primary", "\n")
    see("has returned", "dialog")
    see '"points": 7'
  end)

  it("edits a state without rounding its other values, unless it has changed meanwhile", function()
    local function review_edit()
      click "Edit"
      page:run "const editor = document.querySelector('textarea'); editor.value = editor.value.replace('free', 'gold')"
      click "Review"
      see('"plan": "gold"', "dialog ins")
      see("In the cluster ", "dialog")
    end
    call("bob", "note", { text = "hello", times = 1 })
    visit "actor?id=subscriber:bob"
    review_edit()
    call("bob", "award", { points = 3 })
    click "Replace"
    see("nothing was replaced", "dialog")
    click "Cancel"
    see '"points": 3'
    local before = state_of "subscriber:bob"
    review_edit()
    click "Replace"
    see("The state is replaced", "dialog")
    local after = state_of "subscriber:bob"
    assert.matches('[9223372036854775807,1.0,{"$bytes":"ff"}]', after.text, 1, true)
    assert.same({ before.text:gsub("free", "gold"), before.collections }, { after.text, after.collections })
    assert.is_not_nil(next(after.timers))
  end)

  it("shows until when a task sleeps, and abandons a suspended method", function()
    call("cy", "renew")
    visit "actor?id=subscriber:cy"
    click "remind"
    see "Sleeps until"
    call("cy", "fail", { text = "oops" })
    click "subscriber:cy"
    see "Suspended run"
    click "Abandon"
    see("not undone", "dialog")
    click "Abandon"
    see("This was discarded", "dialog")
    assert.equal(200, (call("cy", "award", { points = 1 })))
  end)

  it("asks nothing while it is hidden", function()
    visit "tail?target=archive"
    see "Waiting for methods"
    browser:ask(browser.session .. "/window/minimize", { now = true })
    assert.same({ true, 0 }, page:run [[
      let count = 0;
      const original = fetch;
      window.fetch = (...args) => { count++; return original(...args); };
      return new Promise(resolve => setTimeout(() => resolve([document.hidden, count]), 2500));
    ]])
    browser:ask(browser.session .. "/window/maximize", { now = true })
    eventually(function()
      node:post("/archive/b/put", {})
      return page:run "return document.body.innerText.includes('archive:b')"
    end, MS)
  end)

  it("lets a page of another origin do nothing, even with the token", function()
    local other = browser:open(node.url .. "/")
    assert.same({ "rejected", "rejected", "rejected" }, other:run(([[
      const base = %q, headers = { Authorization: 'Bearer ' + %q };
      const body = JSON.stringify({ id: 'subscriber:eve', method: 'award', args: '"x", 1', key: 'k' });
      const frame = document.body.appendChild(Object.assign(document.createElement('iframe'), { src: base }));
      return new Promise(resolve => { frame.onload = resolve; }).then(() => Promise.allSettled([
        fetch(base + '/api/call', { method: 'POST', headers, body }),
        fetch(base + '/api/call', { method: 'POST', headers, body, mode: 'no-cors' }),
        fetch(base + '/'),
      ])).then(results => results.map(result => result.status));
    ]]):format(console.url, console.secret)))
    assert.is_false(state_of "subscriber:eve")
    other:ask("/frame", { id = 0 })
    assert.is_false(other:run "return document.querySelector('#jump') !== null")
  end)

  it("needs the token, and offers no change without --write", function()
    local reading = consoles.start(node.name)
    page = browser:open(reading.url)
    see "The token is missing"
    page:ask("/url", { url = reading.address })
    click "subscriber"
    click "user001"
    see '"points": 1'
    assert.equal(0, page:run "return document.querySelectorAll('button').length")
  end)

  it("leads from 300 suspended tasks to the bug's line and to an actor in three clicks", function()
    local _, lines_before = folders.read(NEWSLETTER):match "^(.*)%-%- the bug":gsub("\n", "")
    node:post("/list/news/greet", { count = 300 })
    eventually(function() return console:ask("suspended", { cause = "", offset = 0 }).total >= 300 end, MS)
    click "Overview"
    click "300 tasks"
    see "runs with this cause"
    click "subscriber.welcome"
    see("newsletter.lua:" .. lines_before + 1, ".timeline")
    see("list:news", ".timeline li:nth-child(2) a")
    click "subscriber:user"
    see('"plan"', ".state")
  end)
end)
