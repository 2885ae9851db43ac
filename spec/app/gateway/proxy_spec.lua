-- slow: needs Chromium and nginx
local console_page = require "spec.support.console_page"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local nginx = require "spec.app.support.nginx"

local AUCTION, PAGES = "examples/auction/auction.lua", { "--static", "examples/auction/public" }

describe("the recipe for nginx", function()
  after_each(gateway.finish)

  it("calls actors from Lua with a new key each time, also after a kill, and lends the secret to nobody", function()
    if not require "luv".fs_stat "/usr/lib/nginx/modules/ngx_http_lua_module.so" then
      return pending "needs libnginx-mod-http-lua, which conflicts with Debian's luajit"
    end
    local nodes = gateway.cluster(gateway.APP)
    local proxy = nginx(nodes)
    for i = 1, 8 do
      if i == 4 then nodes[1].process:kill() end
      local status, body = proxy:get("/tip", { ["Idempotency-Key"] = "ignored" })
      assert.same({ 200, i }, { status, tonumber(body) })
    end
    assert.equal(8, select(2, proxy:get("/wallet/tip%20jar", gateway.as "tip jar")).balance)
    assert.same({ 401, 404 }, { proxy:get "/wallet/tip%20jar", (proxy:get "/phub") })
  end)

  it("passes names and queries unchanged under a prefix", function()
    local node = gateway.serve(gateway.APP, { secret = gateway.SECRET })
    local page = require "spec.support.folders".read "doc/operations/proxies.md"
    local location = page:match "```nginx\n(location /api/.-)```"
    local proxy, ann = nginx({ node, node, node }, (location:gsub("%%", "%%%%"))), gateway.as "ann"
    assert.equal("a/b//c?d%41 é", select(2, proxy:post("/api/probe/a%2Fb%2F%2Fc%3Fd%2541%20%C3%A9/who", nil, ann)).name)
    local stream = proxy:connect():send("GET", "/api/_watch?actor=probe%2Fa%26b", nil, ann)
    assert.equal("probe/a&b", stream:event().actor)
  end)
end)

describe("the auction's page", function()
  local browser
  before_each(function() browser = require "spec.support.browser".start() end)
  after_each(function()
    browser:stop()
    gateway.finish()
  end)

  local function shows(page, selector, text)
    eventually(function() return page:text(selector) == text, page:text "body" end, gateway.MS)
  end

  local function enter(url, name)
    local page = browser:open(url)
    page:type("#name", name)
    page:type("#password", "open sesame\n")
    shows(page, "#balance", "$0")
    page:type("#top-up", "\n")
    shows(page, "#balance", "$500")
    return page
  end

  local function bid(page, amount)
    eventually(function() return page:run "return !document.querySelector('article button').disabled" end, gateway.MS)
    page:run "const input = document.querySelector('article input'); input.focus(); input.value = ''"
    page:type("article input", amount .. "\n")
  end

  it("works without a secret, and shows what users type as text", function()
    local url = gateway.serve(AUCTION, { args = PAGES }).url
    local page = enter(url, "Zoë <b>")
    page:type("#title", "<img src=x> & co\n")
    shows(page, "article h3", "<img src=x> & co")
    shows(page, "article small", "Offered by Zoë <b>")
    local other = browser:open(url)
    other:type("#name", "Zoë <b>")
    other:type("#password", "another password\n")
    shows(other, "#notice", "Wrong password.")
  end)

  it("keeps its standings through later bids and a reload, and says when it is offline or signed out", function()
    local function copy_with(seconds, file)
      local code = folders.read(AUCTION):gsub("12 %* 3600", seconds):gsub("LAST_CALL_MS = 20000", "LAST_CALL_MS = 0")
      folders.write(file, code .. "function Auction:hammer() self:close_at(actor.now()) end\n")
      return file
    end
    local file = copy_with(3600, folders.new() .. "/auction.lua")
    local node = gateway.serve(file, { secret = gateway.SECRET, args = PAGES })
    assert.equal(200, (node:post("/auction/lamp/open", { title = "Lamp", seconds = 3600 })))
    local ann = enter(node.url, "ann")
    shows(ann, ".price", "$0")
    bid(ann, 0)
    shows(ann, "#notice", "Bid at least $1.")
    bid(ann, 10)
    shows(ann, ".standing", "You lead")
    node:post("/wallet/bob/top_up", nil, gateway.as "bob")
    for amount = 11, 15 do node:post("/auction/lamp/bid", { amount = amount }, gateway.as "bob") end
    shows(ann, ".price", "$15")
    assert.equal("Outbid", ann:text ".standing")
    bid(ann, 20)
    shows(ann, ".standing", "You lead")

    node.process:signal "stop"
    eventually(function() return ann:text "#offline":find "no connection" end, gateway.MS)
    assert.equal("", ann:text ".standing")
    console_page(ann):picture "auction-offline"
    node.process:signal "cont"
    shows(ann, ".standing", "You lead")

    assert.equal(0, gateway.phub { "call", "--at", node.name, "auction:lamp", "hammer" }:wait(gateway.MS).code)
    shows(ann, ".standing", "You won")
    ann:ask("/refresh", { now = true })
    ann.elements = {}
    shows(ann, ".standing", "You won")

    node.process:kill()
    eventually(function() return ann:text "#offline":find "no connection" end, gateway.MS)
    copy_with(4, file)
    node:start()
    local cleo = console_page(browser:open(node.url))
    cleo:type("#name", "cleo")
    cleo:type("#password", "open sesame\n")
    cleo:see("Your session has ended", "#notice")
    assert.equal(1, cleo:count "#login:not([hidden])")
  end)

  it("takes back its complaint after a long outage, shows no raw error, and covers no button on a phone", function()
    local node = gateway.serve(AUCTION, { args = PAGES })
    for i = 1, 3 do node:post(("/auction/lot%d/open"):format(i), { title = "Lamp", seconds = 3600 }) end
    local stranger = console_page(browser:open(node.url))
    stranger:type("#name", "..")
    stranger:type("#password", "open sesame\n")
    stranger:see("Choose another name", "#notice")
    local page = enter(node.url, "ann")
    local ann = console_page(page)
    page:on_phone(390, "light")
    eventually(function() return ann:count "article:not([hidden])" == 3 end, gateway.MS)
    bid(page, "1e30")
    assert.same({ 1, "" }, { ann:count "article input:invalid", ann:text "#notice" })

    node.process:kill()
    eventually(function() -- each round takes 31 s on the page's clock
      page:run "const now = performance.now.bind(performance); performance.now = () => now() + 31000"
      return ann:text "#notice":find "may be out of date"
    end, gateway.MS)
    assert.is_true(page:run [[scrollTo(0, document.body.scrollHeight);
      const edge = (selector, side) => document.querySelector(selector).getBoundingClientRect()[side];
      return edge('article:last-child button', 'bottom') <= edge('#notice', 'top')]])
    ann:picture "auction-outage"
    stranger:type("#password", "\n")
    stranger:see("That did not work", "#notice")
    node:start()
    shows(page, "#notice", "")
    shows(page, "#offline", "")
  end)

  it("works behind nginx, through a kill of the node that serves its stream", function()
    local nodes = gateway.cluster(AUCTION, PAGES)
    local url = nginx(nodes).url
    assert.equal(200, (nodes[1]:post("/auction/lamp/open", { title = "Lamp", seconds = 3600 })))
    local ann = enter(url, "ann")
    shows(ann, ".price", "$0")
    bid(ann, 30)
    shows(ann, ".standing", "You lead")
    local serving = eventually(function()
      for _, node in ipairs(nodes) do
        if node:metrics():find "\nphub_gateway_watched_actors 2\n" then return node end
      end
    end)
    local bob = enter(url, "bob")
    shows(bob, ".price", "$30")
    serving.process:kill()
    bid(bob, 40)
    shows(ann, ".standing", "Outbid")
    shows(ann, "#balance", "$500")
    shows(bob, "#balance", "$460")
    bid(ann, 501)
    shows(ann, "#notice", "Your wallet does not cover that bid.")
    bid(ann, 50)
    shows(bob, ".price", "$50")
  end)
end)
