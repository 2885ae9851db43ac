-- Hides the directory of a test's file from simulated nodes, since the texts of errors affect a run.
--
-- Bytecode contains the name of its chunk, and stays valid if the new name has the same length. So "@DIRECTORY/FILE" becomes
-- "=FILE\0DIRECTORY", which errors show up to the zero byte. The node's debug.getinfo restores the path (lua/src/testing/bytecode.c).
local file_names = {}

---@param fn function
---@return string? directory
---@return string? file
local function split_path(fn) return debug.getinfo(fn, "S").source:match "^@(.*)/([^/]*)$" end

---@param code string  from string.dump
---@return string
local function rename_chunk(code)
  local directory, file = split_path(assert(load(code)))
  if not directory then return code end
  local first, last = code:find(("@%s/%s"):format(directory, file), 1, true)
  return code:sub(1, first - 1) .. "=" .. file .. "\0" .. directory .. code:sub(last + 1)
end

--- Renames the chunks of the packed functions.
---@param packed phub.testing.packed
function file_names.hide_directories(packed)
  for _, object in ipairs(packed.objects) do
    if object.code then object.code = rename_chunk(object.code) end
  end
end

--- If an error from a node begins with a line of fn's file, gives that file the name that it has in the test.
---@param err any
---@param fn function
---@return any
function file_names.restore_directory(err, fn)
  local _, file = split_path(fn)
  local is_from_file = file and type(err) == "string" and err:match "^(.-):%d+:" == file
  if not is_from_file then return err end
  return debug.getinfo(fn, "S").short_src .. err:sub(#file + 1)
end

return file_names
