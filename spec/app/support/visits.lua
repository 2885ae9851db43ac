-- For LUA_INIT. Makes each Lua function of phub append itself to the global list VISITS, as "path:line".
_G.VISITS = {}

local names = {}

function _G.VISIT(number) _G.VISITS[#_G.VISITS + 1] = names[number] end

local function instrument(source, path)
  local line_number = 0
  return (source:gsub("[^\n]*", function(line)
    line_number = line_number + 1
    return (line:gsub("%f[%w_]function%f[ (] ?[%w_.:]*%b()", function(head)
      table.insert(names, ("%s:%d"):format(path, line_number))
      return ("%s VISIT(%d);"):format(head, #names)
    end))
  end))
end

table.insert(package.searchers, 1, function(name)
  local path = name:find "^phub" and package.searchpath(name, package.path)
  if not path then return nil end
  local file <close> = assert(io.open(path))
  return assert(load(instrument(file:read "a", path:match "lua/phub/.*"), "@" .. path)), path
end)
