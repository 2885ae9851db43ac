-- The driver for PostgreSQL: it makes sessions, and prunes claims. phub.testing and `phub check` replace this module.
local background = require "phub.internal.background"
local claims = require "phub.app.sql.claims"
local core = require "phub.core"
local erasure = require "phub.app.sql.erasure"
local pools = require "phub.app.sql.pool"
local secrets = require "phub.internal.secrets"
local sessions = require "phub.app.sql.session"
local statements = require "phub.app.sql.statements"

local postgres = {}

---@class phub.sql.driver
---@field pool phub.sql.pool
---@field settings phub.sql.settings
---@field configure phub.sql.statement  follows each BEGIN
---@field custom_settings table<string, true>  that had a value when a statement named them. See resets.lua
---@field prunes_at number
local Driver = {}
Driver.__index = Driver

local PRUNE_MS = 600000

---@param url any
---@param settings phub.sql.settings
---@return phub.sql.driver
function postgres.new(url, settings)
  if type(url) ~= "string" then statements.raise("sql.pool takes the URL of a database, got %s", type(url)) end
  if url == "" or url:find("\0", 1, true) then statements.raise "sql.pool: the URL is empty, or has a NUL byte" end
  secrets.remember_database(url)
  local driver = setmetatable({ pool = pools.new(url, settings.size), settings = settings, prunes_at = 0,
    configure = sessions.configuration(settings.timeout), custom_settings = {} }, Driver)
  erasure.add(driver)
  return driver
end

Driver.session = sessions.new

local function execute(driver, list)
  local session <close> = driver:session()
  local ok, err = session:connect(math.huge)
  if not ok then return nil, err end
  return session:execute(list)
end

local function prune(driver)
  local advance = statements.new(claims.ADVANCE, core.wall(), driver.settings.keep)
  local count, err = execute(driver, { { text = claims.LOCK }, { text = claims.ADD_HORIZON }, advance })
  while count do
    count, err = execute(driver, { { text = claims.PRUNE } })
    if count == 0 then return end
  end
  core.log("warn", "phub.sql: cannot prune phub_sql.once: " .. tostring(err))
end

function Driver:prune_if_due()
  if core.now() < self.prunes_at then return end
  self.prunes_at = core.now() + PRUNE_MS
  background(function() prune(self) end)
end

return postgres
