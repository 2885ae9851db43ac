-- The program of each node. Its accounts keep logs of unique entries, from which checks/ledger.lua judges the promise.
local actor = require "phub.actor"
local core = require "phub.core"
local entries = require "spec.app.year.entries"
local http = require "phub.http"
local passes = require "spec.app.year.world.passes"
local segments = require "phub.app.once.delivery.segments"

local application = {}

---@class year.code  a release of the application
---@field is_edited? boolean  it has the edits with markers
---@field variant integer  each deploy changes it, and with it the code that has no markers
---@field version integer  each deploy raises it
---@field has_bug? boolean

---@class year.application
---@field settings year.settings
---@field code year.code
---@field Account table
---@field send fun(name: string, options?: table): table  an effect on checks/service.lua
---@field pass fun(id: string)  marks a place at which faults are aimed. `send` and `Account:note` call it

local function send(name, options)
  options = options or {}
  passes.note(name)
  return assert(http.request {
    url = "https://service.test/", json = { name = name, failures = options.failures, delay = options.delay },
    retry_for = math.huge, limit = options.limit,
  })
end

local function declare_account(settings)
  local Account = actor("account", {
    state = { log = {}, length = 0, sizes = {} },
    rows = { papers = {} },
    reads = { "read", "read_papers", "decision" },
    view = function(state) return { log = state.log } end,
    allow = function() return true end,
    sleep_after = settings.sleep_after,
  })

  function Account:note(entry)
    passes.note(entry)
    table.insert(self.log, "<" .. entry .. ">")
    self.length = #self.log
    return self.log
  end

  function Account:read() return self.log end

  function Account:touch()
    self.is_odd = not self.is_odd
    return self.log
  end

  function Account:finish(id)
    send(id)
    self:note(id .. " ended")
  end

  return Account
end

-- One file stands for the database's record of fields. As there, a node's write must keep the lines of the others.
local function share_field_record(directory)
  local field_record = require "phub.app.actor.base.field_record"
  local file = field_record.in_directory(directory)
  local function write(lines)
    local all = file.read()
    for line in pairs(lines) do all[line] = true end
    return file.write(all)
  end
  function field_record.in_directory() return { read = file.read, write = write } end
  require "phub.app.actor.base.hub".simulated_directory = directory
end

---@param settings year.settings
---@param code year.code
---@param directory string
---@return true?, phub.error?
function application.serve(settings, code, directory)
  local app = { settings = settings, code = code, Account = declare_account(settings), send = send, pass = passes.note }
  passes.start(settings.aimed_at)
  for _, entry in ipairs(entries.all) do
    if entry.declare then entry.declare(app) end
  end
  segments.least_keys = settings.segment_keys
  core.set_cache_threshold(settings.cache_bytes)
  local storage = settings.storage == "postgresql" and "postgresql://app@database.test/year" or directory
  if settings.storage == "postgresql" then share_field_record(directory:match "^(.*)/") end
  local ok, err = pcall(actor.start, { cluster_size = settings.nodes, storage = storage })
  if not ok then return nil, err end
  return true
end

return application
