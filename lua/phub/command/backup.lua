-- `phub backup`: writes one hub, as it is at one instant, to a file.
local backup_file = require "phub.command.backup_file"
local backup_session = require "phub.command.backup_session"
local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.print"

local RETRY_MS = 1000
local DEFAULT_TIMEOUT = "30"
local NO_FILE = "the name of a regular file expected"
local IS_STORAGE_FILE = { ["hub.db"] = true, ["hub.db-wal"] = true, ["hub.db-shm"] = true, lock = true }

-- Errors that a change of members or a slow node can cause.
local IS_TEMPORARY = {
  busy = true, timeout = true, node_receive_timeout = true, noconnection = true, not_alive = true,
  storage_incomplete = true,
}

---@class phub.backup.summary
---@field children integer
---@field states integer
---@field hub? string
---@field file? string
---@field bytes? integer

---@param writer phub.backup.writer
---@return nil, phub.error
local function write_failed(writer) return nil, core.error("io", "the file cannot be written: " .. writer.problem) end

--- Passes all that a node reads to `sink`.
---@param remote phub.backup.remote
---@param node string
---@param sink fun(part: string): any, phub.error?
---@return true?, phub.error?
local function download(remote, node, sink)
  local progress = backup_session.progress("reading from " .. node)
  while true do
    local part, err = remote:read(node)
    if not part then return not err or nil, err end
    local ok, problem = sink(part)
    if not ok then return nil, problem end
    progress(#part)
  end
end

---@param remote phub.backup.remote
---@param writer phub.backup.writer
---@return phub.backup.summary?, phub.error?
local function read_database(remote, writer)
  local summary, err = remote:step "begin_backup"
  if not summary then return nil, err end
  local ok, problem = download(remote, remote.plan.nodes[1], function(entries)
    if writer:write(entries) then return true end
    return write_failed(writer)
  end)
  return ok and summary, problem
end

---@param remote phub.backup.remote
---@param node string
---@param folder string
---@return true?, phub.error?
local function copy_snapshot(remote, node, folder)
  local made, problem = core.make_storage_directory(folder)
  if not made then return nil, core.error("io", ("%s: %s"):format(folder, problem)) end
  local copy <close>, err = core.snapshot_copy(folder)
  if not copy then return nil, err end
  local ok, failure = download(remote, node, function(part) return copy:write(part) end)
  remote:ask("all", { node }, "close", remote.id) -- The node's log grows while its snapshot is open.
  return ok, failure
end

---@param remote phub.backup.remote
---@param writer phub.backup.writer
---@param workspace string
---@return phub.backup.summary?, phub.error?
local function read_directories(remote, writer, workspace)
  local folders = setmetatable({}, { __close = function(all)
    for _, folder in ipairs(all) do core.remove_storage_directory(folder) end
  end })
  local _ <close> = folders
  local ok, err = remote:ask("snapshot", remote.id, remote.plan)
  for i, node in ipairs(remote.plan.nodes) do
    folders[i] = ("%s/%d"):format(workspace, i)
    if ok then ok, err = copy_snapshot(remote, node, folders[i]) end
  end
  if not ok then return nil, err end
  local progress = backup_session.progress "writing the file"
  local hub, children, states = core.storage_export(function(entries)
    progress(#entries)
    return writer:write(entries)
  end, table.unpack(folders))
  if writer.problem then return write_failed(writer) end
  if hub then return { children = children, states = states } end
  err = children --[[@as phub.error]]
  if err.code ~= "storage_incomplete" then return nil, err end
  return nil, core.error(err.code, "the reachable nodes do not have the whole hub: " .. err.message)
end

---@param given table
---@param link phub.command.link
---@param workspace string
---@return phub.backup.summary?, phub.error?
local function attempt(given, link, workspace)
  local remote <close>, err = backup_session.open(link, given.hub)
  if not remote then return nil, err end
  local path = workspace .. "/backup"
  local writer <close>, problem = backup_file.create(path, remote.plan.hub, os.time())
  if not writer then return nil, core.error("io", problem) end
  local summary, failure = (remote.plan.has_database and read_database or read_directories)(remote, writer, workspace)
  if not summary then return nil, failure end
  if not writer:finish(summary.children, summary.states) then return write_failed(writer) end
  local published, why = core.publish_file(path, given[1])
  if not published then return nil, core.error("io", ("%s: %s"):format(given[1], why)) end
  summary.hub, summary.file, summary.bytes = remote.plan.hub, given[1], writer.bytes
  return summary
end

---@param given table
---@param link phub.command.link
---@param workspace string
---@param deadline number
---@return phub.backup.summary?, phub.error?
local function attempt_until(given, link, workspace, deadline)
  while true do
    local summary, err = attempt(given, link, workspace)
    if not err then return summary end
    local is_connected = core.node_list()[1] ~= nil
    if not IS_TEMPORARY[err.code] or not is_connected or core.now() >= deadline then return nil, err end
    out.complain(err.message .. "; trying again")
    core.sleep(RETRY_MS)
  end
end

-- The file replaces whatever has its name, even a device or a link such as /dev/stdout. The name is checked without
-- opening it, which would block on a FIFO.
---@param path string
---@return string? problem
local function check_name(path)
  local folder, name = path:match "^(.-)([^/]*)$"
  if IS_STORAGE_FILE[name] then return "a node's storage uses this name; choose another" end
  if name == "" or path == "-" then return NO_FILE end
  local resolved, kind = core.real_path(path)
  if not resolved then
    local exists = os.rename(path, path) -- POSIX: changes nothing, and follows no link.
    return exists and NO_FILE or nil
  end
  if kind ~= "file" then return NO_FILE end
  local resolved_folder, resolved_name = resolved:match "^(.*/)(.*)$"
  if resolved_name == name and core.real_path(resolved_folder) == core.real_path(folder .. ".") then return nil end
  return "this is a symbolic link; give the name of the file itself"
end

---@param given table
---@param link phub.command.link
---@return integer?
local function run(given, link)
  local path, seconds = given[1], tonumber(given.timeout or DEFAULT_TIMEOUT)
  if not seconds or seconds < 0 then return command.misused "--timeout: a number of seconds expected" end
  local objection = check_name(path)
  if objection then return command.misused(("%s: %s"):format(path, objection)) end
  local workspace, problem = core.make_private_directory(path .. ".partial-XXXXXX")
  if not workspace then return command.failed(core.error("io", ("%s: %s"):format(path, problem))) end
  local _ <close> = setmetatable({}, { __close = function()
    os.remove(workspace .. "/backup")
    os.remove(workspace)
  end })
  local summary, err = attempt_until(given, link, workspace, core.now() + seconds * 1000)
  if not summary then
    local code = command.failed(assert(err))
    out.complain "no backup was written"
    return code
  end
  if given.json then return out.json(summary) end
  out.line(out.plain(("hub %s is backed up to %s: %d children, %d saved states, %s"):format(summary.hub, path,
    summary.children, summary.states, backup_session.size(summary.bytes))))
end

return {
  summary = "writes a running hub, as it is at one instant, to a file",
  notes = [[
The cluster keeps serving. With directories, commits pause for less than a second, and the command needs room beside
FILE for a copy of each node's storage. FILE gets its name, with mode 600, only when it is complete.]],
  arguments = "FILE",
  least = 1,
  asks = true,
  options = {
    hub = { value = "ID", help = "the hub, if several have a storage" },
    timeout = { value = "SECONDS", help = "how long to try again while the members change (default: 30)" },
  },
  run = run,
}
