-- Lists the files that the demo counts, and gets the reference word count from wc.
local files = {}

local function quote(s)
  return "'" .. s:gsub("'", "'\\''") .. "'"
end

-- Runs a command and returns its output, or nil and an error.
local function run(command)
  local pipe = assert(io.popen(command, "r"))
  local out = pipe:read("a")
  local ok, how, code = pipe:close()
  if not ok then return nil, ("%s %d"):format(how, code) end
  return out
end

-- File names may contain any byte except zero.
local function split(text)
  local list = {}
  for name in text:gmatch("([^\0]+)\0") do
    list[#list + 1] = name
  end
  return list
end

-- Follows symbolic links and removes duplicates.
local DISTINCT = " | xargs -0 -r realpath -z -- | LC_ALL=C sort -z -u"

--- Returns the licence and copyright files on this machine.
---@return string[]|nil paths, string|nil err
function files.default()
  local out = run("find -L /usr/share/doc/*/copyright /usr/share/common-licenses/* -maxdepth 0"
    .. " -type f -readable -print0 2>/dev/null" .. DISTINCT)
  local list = split(out or "")
  if #list == 0 then
    return nil, "no licence text under /usr/share: name a folder of text files with DIR=path"
  end
  return list
end

--- Returns the regular files in a directory, without those in subdirectories.
---@param dir string
---@return string[]|nil paths, string|nil err
function files.of_folder(dir)
  local from = quote(dir:find("^/") and dir or "./" .. dir)
  if not run("test -d " .. from) then return nil, dir .. " is not a folder" end
  if not run("test -r " .. from .. " && test -x " .. from) then
    return nil, "the folder " .. dir .. " is not readable"
  end
  local here = "find -L " .. from .. " -mindepth 1 -maxdepth 1 "
  -- with -L, only dangling links are still reported as links
  local out, err = run(here .. "\\( -type f ! -readable -o -type l \\) -print0")
  if not out then return nil, "cannot list " .. dir .. ": " .. err end
  local unreadable = split(out)
  if #unreadable > 0 then return nil, "cannot read " .. unreadable[1] end
  out, err = run(here .. "-type f -print0" .. DISTINCT)
  if not out then return nil, "cannot list " .. dir .. ": " .. err end
  local list = split(out)
  if #list == 0 then return nil, "the folder " .. dir .. " holds no file" end
  return list
end

-- Versions of wc disagree about bytes that are neither printable ASCII nor white space, so wc gets none of them.
-- grep joins the files, and ends each with a newline.
local COUNT = "export LC_ALL=C; xargs -0 grep -ah '' -- <%s | tr -cd '\\11-\\15 -~' | wc -w"

--- Returns the number of words that `wc -w` finds in the files.
---@param paths string[]
---@return integer|nil words, string|nil err
function files.wc(paths)
  local list = os.tmpname()
  local _ <close> = setmetatable({}, { __close = function() os.remove(list) end }) -- also if the process is killed
  local file = assert(io.open(list, "wb"))
  file:write(table.concat(paths, "\0"), "\0")
  file:close()
  local out, err = run(COUNT:format(quote(list)))
  if not out then return nil, "wc failed: " .. err end
  local total = out:match("%d+")
  if not total then return nil, "cannot read what wc printed" end
  return math.tointeger(total)
end

return files
