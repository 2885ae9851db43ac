-- The points of an archive. There is no index: the names of the files order them, and each names the one before it.
local backup_file = require "phub.backup.format.file"
local core = require "phub.core"
local notices = require "phub.backup.notices"
local times = require "phub.backup.archive.times"

local catalog = {}

local NAME = "^(%d+)/(%d+)%-([%dT.]+)Z%-%x+%.(%l+)$"
local TIME = "^(%d%d%d%d)(%d%d)(%d%d)T(%d%d)(%d%d)(%d%d)%.(%d%d%d)$"

---@class phub.archive.point
---@field name string  of its file, from the archive's directory
---@field timeline integer
---@field number integer  counts on through all timelines
---@field time integer  ms since 1970
---@field is_base boolean  otherwise it has the differences from the previous point

---@param name string
---@return phub.archive.point?
function catalog.point_of(name)
  local timeline, number, time, kind = name:match(NAME)
  if kind ~= "base" and kind ~= "diff" or not time:find(TIME) then return nil end
  return { name = name, timeline = tonumber(timeline), number = tonumber(number), time = times.join(time:match(TIME)),
    is_base = kind == "base" }
end

---@param timeline integer
---@param number integer
---@param time integer
---@param is_base boolean
---@return phub.archive.point
function catalog.new_point(timeline, number, time, is_base)
  local stamp = times.utc(time):gsub("[-:]", "")
  local id = (">i8"):unpack(core.random_bytes(8))
  local name = ("%d/%010d-%s-%016x.%s"):format(timeline, number, stamp, id, is_base and "base" or "diff")
  return (assert(catalog.point_of(name)))
end

---@class phub.archive
---@field directory string
---@field points phub.archive.point[]  oldest first
---@field by_name table<string, phub.archive.point>
---@field other_files string[]  in the directories of the timelines
local Archive = {}
Archive.__index = Archive

---@param path string
---@return boolean
function catalog.is_directory(path) return path ~= "" and core.real_path(path .. "/.") ~= nil end

---@param a phub.archive.point
---@param b phub.archive.point
---@return boolean
local function precedes(a, b)
  if a.number ~= b.number then return a.number < b.number end
  return a.name < b.name
end

--- Other files are no error, since a program that copies the archive makes temporary ones.
---@param directory string
---@return phub.archive?
---@return string? problem
function catalog.read(directory)
  local self = setmetatable({ directory = directory:match "^(.+)/$" or directory, points = {}, by_name = {} }, Archive)
  self.other_files = {}
  local folders, problem = core.list_directory(directory)
  if not folders then return nil, ("%s: %s"):format(directory, problem) end
  for _, folder in ipairs(folders) do
    local names = {}
    if folder:find "^%d+$" then names, problem = core.list_directory(self:path(folder)) end
    if not names then
      local _, owner = core.file_owner(self:path(folder))
      return nil, ("%s: %s%s"):format(self:path(folder), problem, owner and "; its owner is " .. owner or "")
    end
    for _, name in ipairs(names) do
      local point = catalog.point_of(folder .. "/" .. name)
      if point then
        table.insert(self.points, point)
        self.by_name[point.name] = point
      else
        table.insert(self.other_files, folder .. "/" .. name)
      end
    end
  end
  table.sort(self.points, precedes)
  return self
end

---@param name string
---@return string
function Archive:path(name) return self.directory .. "/" .. name end

---@param point phub.archive.point
---@param found? phub.backup.header
---@param problem? string
---@return any
---@return string? problem
function Archive:check_name(point, found, problem)
  if not found or found.position and found.position.name == point.name then return found, problem end
  return nil, self:path(point.name) .. ": the file was written under another name"
end

---@param point phub.archive.point
---@return phub.backup.header?
---@return string? problem
function Archive:header(point) return self:check_name(point, backup_file.header(self:path(point.name))) end

---@param point phub.archive.point
---@return phub.backup.header?
---@return string? problem
function Archive:skim(point) return self:check_name(point, backup_file.skim(self:path(point.name))) end

--- No other file tells of the newest point, so its temporary file is the only sign of an unfinished copy.
function Archive:warn_of_unfinished_copy()
  local newest = self.points[#self.points]
  for _, name in ipairs(self.other_files) do
    local number = tonumber(name:match "/%.?(%d+)%-[%dT.]+Z%-")
    if number and number > (newest and newest.number or 0) then
      return notices.warn(self:path(name) .. ": a newer point has not been copied completely, and is left out")
    end
  end
end

---@return phub.backup.header?  the newest that can be read
function Archive:last_header()
  for i = #self.points, 1, -1 do
    local header = self:header(self.points[i])
    if header then return header end
  end
  return nil
end

--- Reads and checks one file.
---@param point phub.archive.point
---@param each fun(entries: string, point: phub.archive.point)
---@return phub.backup.description?
---@return string? problem
function Archive:scan(point, each)
  return self:check_name(point, backup_file.scan_any(self:path(point.name), function(bytes) each(bytes, point) end))
end

--- Reads and checks all files that a point needs, from its base on.
---@param point phub.archive.point
---@param each fun(entries: string, point: phub.archive.point)
---@return phub.backup.description?
---@return string? problem
---@return phub.archive.point? base
function Archive:scan_chain(point, each)
  local chain = { point }
  while not point.is_base do
    local header, problem = self:header(point)
    if not header then return nil, problem end
    local previous = self.by_name[header.position.previous]
    if not previous or previous.number >= point.number then
      return nil, self:path(header.position.previous) .. ": the file is missing"
    end
    point = previous
    table.insert(chain, point)
  end
  local found, problem
  for i = #chain, 1, -1 do
    found, problem = self:scan(chain[i], each)
    if not found then return nil, problem end
  end
  return found, nil, point
end

--- The neighbour with the same number, if two archivers have continued from one point.
---@param points phub.archive.point[]
---@param i integer
---@return phub.archive.point?
function catalog.twin_of(points, i)
  for j = i - 1, i + 1, 2 do
    if points[j] and points[j].number == points[i].number then return points[j] end
  end
  return nil
end

return catalog
