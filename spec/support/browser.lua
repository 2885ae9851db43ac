-- A browser for specs: Chromium without a screen, which reaches 127.0.0.1 and nothing else. chromedriver runs it, and
-- is told what to do by JSON over HTTP (WebDriver).
--
--   local browser = require "spec.support.browser".start()
--   local page = browser:open "http://127.0.0.1:8001"
--   page:type("#name", "ann\n")               -- into the element that this selector finds; \n is the Enter key
--   assert.equal("hello", page:text "#lines")
--   browser:stop()
--
-- Commands raise when the browser refuses them, for example because the page has no such element (yet).
local http = require "socket.http"
local json = require "dkjson"
local ltn12 = require "ltn12"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local ELEMENT = "element-6066-11e4-a52e-4f735466cecf" -- WebDriver's name for the id of an element
local ENTER = "\u{E007}"
local START_MS = 60000
local UNWATCHED = { LD_PRELOAD = false } -- by no sanitizer

local Browser, Page = {}, {}
Browser.__index, Page.__index = Browser, Page

local function options(folder)
  return { args = {
    "--headless=new", "--user-data-dir=" .. folder, "--disable-dev-shm-usage", "--disable-gpu", "--no-first-run",
    "--disable-background-networking", "--disable-component-update", "--disable-default-apps", "--disable-sync",
    "--disable-breakpad", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--no-sandbox", -- a sandbox needs rights that root and containers lack
  } }
end

-- What chromedriver answers. Without a body the method is GET, unless another one is given.
function Browser:ask(path, body, method)
  local text, answer = body and json.encode(body), {}
  local ok, status = http.request {
    url = ("http://127.0.0.1:%d%s"):format(self.port, path), method = method or body and "POST" or "GET",
    headers = { ["content-type"] = "application/json", ["content-length"] = text and #text or 0 },
    source = text and ltn12.source.string(text), sink = ltn12.sink.table(answer),
  }
  local value = ok and json.decode(table.concat(answer), 1, json.null).value
  if status ~= 200 then error(("%s: %s"):format(path, value and value.message or status), 0) end
  return value
end

function Browser:stop()
  self:ask(self.session, nil, "DELETE")
  self.driver:signal "term"
  self.driver:wait(START_MS)
  os_process.sh("rm -r " .. self.folder, nil, { env = UNWATCHED })
end

--- A new window with the page of this address.
function Browser:open(url)
  local window = self.current and self:ask(self.session .. "/window/new", { type = "window" }).handle
    or self:ask(self.session .. "/window") -- it begins with one
  local page = setmetatable({ browser = self, window = window, elements = {} }, Page)
  page:ask("/url", { url = url })
  return page
end

function Page:ask(path, body)
  local own = self.browser
  if own.current ~= self.window then own:ask(own.session .. "/window", { handle = self.window }) end
  own.current = self.window
  return own:ask(own.session .. path, body)
end

-- The path of the element that a CSS selector finds.
function Page:element(selector)
  local path = self.elements[selector]
    or "/element/" .. self:ask("/element", { using = "css selector", value = selector })[ELEMENT]
  self.elements[selector] = path
  return path
end

--- The text that a reader sees there.
function Page:text(selector) return self:ask(self:element(selector) .. "/text") end

function Page:type(selector, text)
  self:ask(self:element(selector) .. "/value", { text = text:gsub("\n", ENTER) })
end

--- Clicks the first link or button that contains this text: in the open dialog, if there is one.
function Page:click(text)
  local path = ('(//dialog | //body[not(dialog)])//*[self::a or self::button][contains(., "%s")]'):format(text)
  local element = self:ask("/element", { using = "xpath", value = path })[ELEMENT]
  self:ask("/element/" .. element .. "/click", setmetatable({}, { __jsontype = "object" }))
end

--- What a script in the page returns.
function Page:run(script) return self:ask("/execute/sync", { script = script, args = {} }) end

--- From now on the page is on the screen of a phone, so many pixels wide.
---@param scheme "light"|"dark"
function Page:on_phone(width, scheme)
  local function emulate(what, how) self:ask("/goog/cdp/execute", { cmd = "Emulation." .. what, params = how }) end
  emulate("setDeviceMetricsOverride", { width = width, height = 2 * width, deviceScaleFactor = 1, mobile = true })
  emulate("setEmulatedMedia", { features = { { name = "prefers-color-scheme", value = scheme } } })
end

local browser = {}

function browser.start()
  local _, folder = os_process.sh("mktemp -d", nil, { env = UNWATCHED })
  local self = setmetatable({ folder = folder:match "%S+", port = free_ports(1)[1] }, Browser)
  self.driver = os_process.start("chromedriver", {
    args = { "--port=" .. self.port },
    env = { HOME = self.folder, LD_PRELOAD = UNWATCHED.LD_PRELOAD },
  })
  self.driver:expect("started successfully", START_MS)
  local made = self:ask("/session", { capabilities = { alwaysMatch = {
    ["goog:chromeOptions"] = options(self.folder .. "/profile"),
  } } })
  self.session = "/session/" .. made.sessionId
  return self
end

return browser
