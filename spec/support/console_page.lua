-- The console's page in a browser of spec.support.browser. Each check waits for its condition.
-- PHUB_SPEC_SCREENSHOTS=DIRECTORY: `picture` saves the view in both colour schemes, and on a narrow screen.
local mime = require "mime"
local commands = require "spec.support.commands"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"

local MS = commands.MS
local PICTURES = os.getenv "PHUB_SPEC_SCREENSHOTS"
local SCREENS = { light = { 1280, 900, "light" }, dark = { 1280, 900, "dark" }, narrow = { 390, 1500, "light" } }

local View = {}
View.__index = View

--- The visible text of the first element that the selector finds.
function View:text(selector)
  return self.page:run(("return document.querySelector(%q)?.innerText ?? ''"):format(selector or "main"))
end

function View:see(text, selector)
  eventually(function()
    return self:text(selector):find(text, 1, true), ("%s is not in %s of: %s"):format(text, selector, self:text())
  end, MS)
end

function View:see_no(text, selector)
  eventually(function()
    local shown = self:text(selector)
    return not shown:find(text, 1, true), ("%s is still in: %s"):format(text, shown)
  end, MS)
end

function View:click(text)
  eventually(function()
    local has_clicked, problem = pcall(self.page.click, self.page, text)
    return has_clicked, has_clicked or ("%s, in: %s"):format(problem, self:text "body")
  end, MS)
end

function View:type(selector, text)
  eventually(function()
    self.page.elements = {}
    return pcall(self.page.type, self.page, selector, text)
  end, MS)
end

function View:visit(address)
  self.page:run(("history.pushState(null, '', %q); dispatchEvent(new Event('hashchange'))"):format("#/" .. address))
end

function View:count(selector)
  return self.page:run(("return document.querySelectorAll(%q).length"):format(selector))
end

--- Gives the focus to the first element that the selector finds.
function View:focus(selector)
  eventually(function() return self:count(selector) > 0 end, MS)
  self.page:run(("document.querySelector(%q).focus()"):format(selector))
end

--- The text of the element that has the focus, or else its type or tag.
function View:focused()
  return self.page:run [[const { tagName, type, textContent } = document.activeElement;
    return tagName === 'A' ? textContent : type ?? tagName]]
end

--- True if the page can be scrolled sideways.
function View:is_too_wide()
  return self.page:run "return document.documentElement.scrollWidth > document.documentElement.clientWidth"
end

function View:set_screen(name)
  local function emulate(what, how) self.page:ask("/goog/cdp/execute", { cmd = "Emulation." .. what, params = how }) end
  local width, height, scheme = table.unpack(SCREENS[name])
  emulate("setDeviceMetricsOverride", { width = width, height = height, deviceScaleFactor = 1, mobile = false })
  emulate("setEmulatedMedia", { features = { { name = "prefers-color-scheme", value = scheme } } })
end

function View:picture(name)
  for _, screen in ipairs(PICTURES and { "narrow", "dark", "light" } or {}) do
    self:set_screen(screen)
    folders.write(("%s/%s-%s.png"):format(PICTURES, name, screen), (mime.unb64(self.page:ask "/screenshot")))
  end
end

return function(page) return setmetatable({ page = page }, View) end
