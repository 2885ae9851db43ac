-- slow: needs Chromium and nginx
-- timeout: 400
local dkjson = require "dkjson"
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local nginx = require "spec.app.support.nginx"
local os_process = require "spec.support.os_process"
local stand_in = require "examples.agent.stand_in"

local AGENT = "examples/agent/agent.lua"
-- On a busy machine, the hash of a login can outlast the default timeout.
local PAGES = { "--static", "examples/agent/public", "--timeout", tostring(gateway.MS) }
local MARKUP = "<img src=x onerror=alert(1)><b>é"

-- The environment has a proxy that is down, and no exception but the one in the README's command.
local function environment(model_url, no_proxy)
  no_proxy = no_proxy or folders.read "examples/agent/README.md":match "```sh\n[^`]-no_proxy=(%S+)" or ""
  return { "env", "STAFF_CODE=code", "MODEL_URL=" .. model_url, "MODEL_KEY=key", "BANK_URL=", "BANK_KEY=",
    "BANK_SECRET=", "http_proxy=http://127.0.0.1:1", "NO_PROXY=", "no_proxy=" .. no_proxy }
end

-- The stand-in's script at a URL of the test, which decides when a stream goes on. While `is_holding`, each stream
-- repeats "very" after its first words, so a page that has lost events gets more. `held` has those connections.
local function start_model()
  local model, server, timer, clients = { held = {} }, uv.new_tcp(), uv.new_timer(), {}
  local function close(client)
    model.held[client] = nil
    if not client:is_closing() then client:close() end
  end
  local function answer(client, head, request)
    if not head:lower():find "\r\nauthorization: bearer key\r\n" then return close(client) end
    local text = table.concat(stand_in.lines(request), "\n")
    local cut = model.is_holding and text:find 'data: [^\n]*"prices "' or #text + 1
    client:write("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n" .. text:sub(1, cut - 1))
    if model.is_holding then model.held[client] = text:sub(cut) else client:shutdown() end
  end
  assert(server:bind("127.0.0.1", 0))
  server:listen(16, function()
    local client, input = uv.new_tcp(), ""
    table.insert(clients, client)
    server:accept(client)
    client:read_start(function(_, data)
      if not data then return close(client) end
      input = input .. data
      local head, body = input:match "^(.-\r\n)\r\n(.*)$"
      local request = body and dkjson.decode(body)
      if request then answer(client, head, request) end
    end)
  end)
  timer:start(100, 100, function()
    for client in pairs(model.held) do client:write 'data: {"choices":[{"delta":{"content":"very "}}]}\n\n' end
  end)
  function model.release()
    for client, rest in pairs(model.held) do client:write(rest, function() client:shutdown() end) end
    model.is_holding, model.held = false, {}
  end
  model.url = "http://127.0.0.1:" .. server:getsockname().port
  return setmetatable(model, { __close = function()
    for _, client in ipairs(clients) do close(client) end
    server:close()
    timer:close()
    uv.run "nowait"
  end })
end

local function shows(page, selector, pattern)
  eventually(function() return page:text(selector):find(pattern), page:text "body" end, gateway.MS)
end

local function count(page, selector)
  return page:run(("return document.querySelectorAll(%q).length"):format(selector))
end

local function click(page, selector) page:run(("document.querySelector(%q).click()"):format(selector)) end

local function ask(page, text, pattern)
  page:type("#text", text .. "\n")
  shows(page, "#messages", pattern)
end

describe("the support desk's stand-ins", function()
  after_each(gateway.finish)

  it("do not start if their requests would go to a proxy", function()
    local p = os_process.script("lua/bin/phub", { within = environment("", "example.test"),
      args = { "serve", AGENT, "--http", "127.0.0.1:0", "--storage", folders.new() },
      env = { PHUB_GATEWAY_SECRET = gateway.SECRET } })
    assert.same({ code = 1 }, p:wait(gateway.MS))
    assert.matches("add 127.0.0.1 to no_proxy", p.errors, 1, true)
  end)
end)

describe("the support desk's page", function()
  local browser
  before_each(function() browser = require "spec.support.browser".start() end)
  after_each(function()
    browser:stop()
    gateway.finish()
  end)

  local function log_in(url, name, code)
    local page = browser:open(url)
    page:type("#name", name)
    page:type("#code", code or "")
    page:type("#password", "password\n")
    shows(page, "#balance", "^%$0%.00$")
    return page
  end

  it("labels the stand-ins, shows text as text, and pages the history", function()
    local node = gateway.serve(AGENT, { args = PAGES, secret = gateway.SECRET, within = environment "" })
    local page = log_in(node.url, "ann")
    shows(page, "#stand-in", "scripted stand%-in, not an AI.*play money")
    ask(page, MARKUP, "You wrote.*prices%.$")
    assert.equal(2, select(2, page:text "#messages":gsub(MARKUP:gsub("%p", "%%%0"), "")))
    assert.equal(0, count(page, "main img, main b"))

    for n = 1, 12 do
      for _, call in ipairs { { "say", { text = "prices " .. n } }, { "interrupt", {} } } do
        assert.equal(200, (node:post("/chat/ann/" .. call[1], call[2], gateway.as "ann")))
      end
    end
    eventually(function() return count(page, "#messages li") == 26 end, gateway.MS)
    local whole = page:text "#messages"
    page:ask("/url", { url = node.url })
    page.elements = {}
    eventually(function() return count(page, "#messages li") == 20 end, gateway.MS)
    click(page, "#older")
    eventually(function() return page:text "#messages" == whole, page:text "#messages" end, gateway.MS)
    assert.equal("", page:text "#older")
  end)

  it("stops an answer, and keeps another answer and a pending refund through kills of nodes", function()
    local model <close> = start_model()
    local nodes = gateway.cluster(AGENT, PAGES, nil, environment(model.url))
    local url = nginx(nodes).url
    local page = log_in(url, "ann")
    shows(page, "#stand-in", "^Payments are play money%.$")
    click(page, "#pay")
    shows(page, "#balance", "^%$20%.00$")
    ask(page, "Please refund $5", "waits for a member of our staff")
    shows(page, "#payments", "waiting")
    assert.equal(3, count(page, "#messages details"))

    local function nodes_with(metric)
      local found = {}
      for _, node in ipairs(nodes) do
        if node:metrics():find("\n" .. metric .. "%S* [1-9]") then table.insert(found, node) end
      end
      return found
    end
    model.is_holding = true
    page:type("#text", "Explain the prices\n")
    shows(page, "#draft", "very $")
    assert.is_false(page:run [[
      const stop = document.querySelector("#stop");
      let was_clicked = false;
      stop.addEventListener("click", () => { was_clicked = true; });
      stop.dispatchEvent(new MouseEvent("click", { detail: 2, bubbles: true, cancelable: true }));
      return was_clicked;
    ]], "the second click of a double click on Send has stopped the answer")
    click(page, "#stop")
    shows(page, "#messages", "prices\nThe answer was stopped%.$")
    eventually(function() return not next(model.held) and #nodes_with "phub_tasks" == 0 end, gateway.MS)

    page:type("#text", "Explain the prices\n")
    shows(page, "#draft", "very $")
    local first = next(model.held)
    local reading = eventually(function() return nodes_with "phub_tasks"[1] end, gateway.MS)
    reading.process:kill()
    eventually(function() return not model.held[first] and next(model.held) end, gateway.MS)
    model.release()
    shows(page, "#messages", "stopped%.\nExplain the prices\nHere is how the [very ]*prices work%..*is to know%.$")
    assert.same({ 8, "" }, { count(page, "#messages li"), page:text "#draft" })

    -- The page's gateway goes next, while the refund still waits.
    reading:start()
    for _, node in ipairs(nodes) do node:await_ready() end
    local serving = eventually(function() return nodes_with "phub_gateway_streams"[1] end, gateway.MS)
    local staff = log_in(url, "sue", "code")
    serving.process:kill()
    shows(staff, "#waiting", "^ann\n%$5%.00 of %$20%.00")
    click(staff, "#waiting button")
    shows(page, "#messages", "know%.\nYour request for %$5%.00 of pay_%x+: refunded%.$")
    shows(page, "#balance", "^%$1[45]%.%d%d$") -- the nightly bill may have come
    shows(page, "#payments", "refunded")
    shows(page, "#ledger", "Refund\n[^\n]*\n%-%$5%.00")
    assert.equal(1, select(2, page:text "#ledger":gsub("Refund", "")))
    eventually(function() return count(staff, "#waiting li") == 0 end, gateway.MS)
  end)
end)
