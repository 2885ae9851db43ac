-- The layer rules of the core and the binding, checked by include and by nm.
--
--   lua5.4 .ci/layers.lua OBJDIR SHARED_OBJECT -- SOURCE...
--
-- 1. A folder of core/ includes only itself and the folders above it, and none of them phub.h or
--    what else lies in core/ itself, which ties them together; only that, the binding and net/tcp
--    itself include net/tcp. Tests may besides include help of their own folder, and those of net
--    may include net/tcp. lua.h is seen in lua/src alone, uv.h and socket headers in core/base,
--    core/net/tcp, the storage engines and lua/src.
-- 2. Objects outside base and net/tcp import no uv, socket, clock, random or Lua symbol, and hold
--    no writable global.
-- 3. The shared object exports luaopen_* alone.
-- 4. The rooms of core/hub have the order of ROOMS. A file uses functions and data of its own room and of those
--    before it only, and a header includes only headers of these.
-- 5. The binding uses what is public: of core/hub the headers in PUBLIC, and no function ph__*.
-- 6. The folders of lua/src have the order of BINDING. A file includes headers and uses symbols of its own folder
--    and of those before it only. lphub.h comes before all folders and core.c after them. Code that hosts whole Lua
--    states may call core.c's ENTRY_POINTS.
-- 7. The folders of core/hub/durable have the order of DURABLE. A file uses the functions, the headers and the parts of
--    ph_durable of its own folder and of those before it only. No other folder includes a header in PRIVATE. At most
--    MOST_IN_CYCLE files call each other in a cycle, and a header has at most MOST_HEADER_LINES lines.
-- 8. Only its own folder assigns to a part of ph_durable or of ph_peer, or keeps a writable pointer to a part of
--    ph_durable. Outside core/hub/durable, only tests name these parts or include a header that is not in EXPORTED.
-- 9. Nothing else in core/ uses core/storage, and its STORAGE_PARTS do not use each other. Like the binding, it uses
--    only what is public. An engine is exempt from rule 2, except that it uses neither Lua nor net/tcp.
-- 10. No object of core/ uses a function or data of a later folder, or of the binding.
-- 11. The application layer's files in lua/src (border_c.lua) count as the last folder of BINDING, and core.c includes
--    only app/app.h of them. In core/, only the files in CORE_SUPPORT support that layer.

local border = dofile(arg[0]:match("^(.-)[^/]*$") .. "border_c.lua")

local LAYERS = { "base", "wire", "net", "cluster", "proc", "topic", "hub", "storage" }
local ROOMS = { "base", "registry", "members", "placement", "durable", "find", "mail", "children", "requests",
  "moves", "invariants", "reconcile", "sync", "storage", "quorum", "strategies", "view" }
local ABOVE_ROOMS = { life = true, reports = true, memdb = true, test = true } -- and internal.h
local DURABLE = { "backend", "value", "background", "peers", "store", "ship", "paxos", "membership", "database" }
local PRIVATE = { ["hub/durable/paxos/writer.h"] = true, ["hub/durable/membership/private.h"] = true }
local EXPORTED = { ["hub/durable/durable.h"] = true, ["hub/durable/saver.h"] = true,
  ["hub/durable/database/session.h"] = true, ["hub/durable/value/keyed.h"] = true }
local MOST_IN_CYCLE = 10
local MOST_HEADER_LINES = 300
local STORAGE_PARTS = { sqlite = "engine", postgres = "engine", keys = "format" }
local BINDING = {
  "context",   -- the context of a Lua state, and the records of tasks and processes
  "values",    -- packing and copying; pids, errors and slots
  "preempt",   -- tasks: resuming, preemption and protected calls
  "process",   -- the scheduler: processes, servers, waits, mailboxes and the main chunk
  "arguments", -- hub objects, child ids and options as arguments of functions
  "storage",   -- the threads of storage engines, and the primitives of backups
  "strategy",  -- strategies that are written in Lua
  "hubs",      -- the functions of hubs
  "modules",   -- phub.gen_server, phub.supervisor, phub.topic and phub.json
  "io",        -- descriptors, sockets, threads, external programs and the loops of other libraries
  "library",   -- digests, encodings, and facts about files and the OS process
  "httpd",     -- the HTTP server of the gateway and the console
  "node",      -- phub.node, the log, the status server, and reads for `phub inspect`
  "testing",   -- simulated nodes
  "app",       -- the application layer
}
local ENTRY_POINTS = { luaopen_phub_core = true, lph_context_end = true }
local PUBLIC = { "^hub/host/.*%.h$", "^hub/reports/.*%.h$", "^hub/memdb/memdb%.h$" }

local function is_public(included)
  for _, pattern in ipairs(PUBLIC) do
    if included:find(pattern) then return true end
  end
  return false
end

local function ranks(names)
  local rank = {}
  for i, name in ipairs(names) do
    rank[name] = i
  end
  return rank
end

local RANK, ROOM_RANK, BINDING_RANK = ranks(LAYERS), ranks(ROOMS), ranks(BINDING)
local DURABLE_RANK = ranks(DURABLE)

local function set(words)
  local s = {}
  for word in words:gmatch("%S+") do
    s[word] = true
  end
  return s
end

local FORBIDDEN = {
  socket = set [[ socket socketpair bind listen accept accept4 connect send sendto sendmsg recv
    recvfrom recvmsg getaddrinfo freeaddrinfo getnameinfo gethostbyname getsockopt setsockopt
    getsockname getpeername shutdown poll ppoll select pselect epoll_create epoll_create1 epoll_ctl
    epoll_wait epoll_pwait eventfd ]],
  clock = set [[ clock clock_gettime clock_getres clock_nanosleep gettimeofday time timespec_get
    nanosleep usleep sleep times getrusage ]],
  random = set [[ rand rand_r srand random random_r srandom drand48 erand48 lrand48 getrandom
    getentropy arc4random arc4random_buf RAND_bytes RAND_priv_bytes ]],
}
local SYSTEM_HEADER = {
  ["^lua"] = "lua", ["^lauxlib"] = "lua", ["^uv%.h"] = "uv", ["^uv/"] = "uv",
  ["^sys/socket"] = "socket", ["^sys/epoll"] = "socket", ["^sys/un%.h"] = "socket",
  ["^netinet/"] = "socket", ["^arpa/"] = "socket", ["^netdb"] = "socket", ["^poll%.h"] = "socket",
}

local problems = 0
local function problem(...)
  problems = problems + 1
  print(string.format(...))
end

local function lines_of(command)
  local pipe <close> = assert(io.popen(command, "r"))
  local list = {}
  for line in pipe:lines() do
    list[#list + 1] = line
  end
  return list
end

-- "base", "net/tcp", ... of core/base/x.c; "lua" of lua/src; "" of core/x.h and core/test
local function place(path)
  if path:find("^lua/src/") then return "lua" end
  local inner = path:match("^core/(.*)$")
  if inner:find("^net/tcp/") then return "net/tcp" end
  local folder = inner:match("^([^/]+)/")
  return folder ~= "test" and folder or ""
end

local function storage_part(path)
  return path:match("^core/storage/([^/]+)/")
end

-- May this file of core/ make system calls and have globals?
local function is_outer(path)
  local where = place(path)
  return where == "base" or where == "net/tcp" or STORAGE_PARTS[storage_part(path)] == "engine"
end

local function is_public_only(where)
  return where == "lua" or where == "storage"
end

-- `user` includes the file `used`, or refers to one of its symbols. `what` describes that use.
local function check_storage_use(user, used, what)
  local from, to = storage_part(user), storage_part(used)
  if not to or from == to or from == "test" or place(user) == "lua" then return end
  problem("%s, but only the binding may use core/storage/%s", what, to)
end

local function exists(path)
  local file <close> = io.open(path)
  return file ~= nil
end

local function check_own_include(path, line, where, included)
  local folder = path:match("^(.*/test/)")
  if folder and not included:find("/") and exists(folder .. included) then return end
  local to = place("core/" .. included)
  if is_public_only(where) and to == "hub" and not is_public(included) then
    problem("%s:%d: includes %s, which is private to core/hub", path, line, included)
  end
  check_storage_use(path, "core/" .. included, ("%s:%d: includes %s"):format(path, line, included))
  if where == "" or where == "lua" then return end
  local from_rank, to_rank = RANK[where:match("^[^/]+")], RANK[to:match("^[^/]+")]
  if to == "" then
    problem("%s:%d: includes %s, which lies in no folder", path, line, included)
  elseif not to_rank or exists("lua/src/" .. included) then
    problem("%s:%d: includes %s, no folder of core", path, line, included)
  elseif from_rank and to_rank > from_rank then
    problem("%s:%d: %s includes %s, which is below it", path, line, where, included)
  elseif to == "net/tcp" and where ~= "net/tcp" and not (folder and where == "net") then
    problem("%s:%d: only net/tcp and the binding include net/tcp", path, line)
  end
end

-- The number of a file's folder of core/. The files in core/ itself follow all folders, and the binding comes last.
local function layer_rank(path)
  local where = place(path)
  if where == "lua" then return #LAYERS + 2 end
  return RANK[where:match("^[^/]*")] or #LAYERS + 1
end

-- Of a file of core/hub: the number of its room. Its public headers come before all rooms.
local function room_rank(path)
  local inner = path:match("^core/hub/(.*)$")
  if not inner then return nil end
  if is_public("hub/" .. inner) then return 0 end
  local room = inner:match("^([^/]+)/")
  if not room or ABOVE_ROOMS[room] then return #ROOMS + 1 end
  return ROOM_RANK[room]
end

-- Of a file of lua/src: the number of its folder.
local function binding_rank(path)
  local inner = path:match("^lua/src/(.*)$")
  if not inner then return nil end
  if inner == "lphub.h" then return 0 end
  if border.is_application(path) then return BINDING_RANK.app end
  local folder = inner:match("^([^/]+)/")
  if not folder or folder == "test" then return #BINDING + 1 end
  return BINDING_RANK[folder]
end

-- Of a file of core/hub/durable: the number of its folder.
local function durable_rank(path)
  local inner = path:match("^core/hub/durable/(.*)$")
  if not inner then return nil end
  local folder = inner:match("^([^/]+)/")
  if not folder or folder == "test" then return #DURABLE + 1 end
  return DURABLE_RANK[folder]
end

local function check_durable_include(path, line, included)
  local from, to = durable_rank(path), durable_rank("core/" .. included)
  if from and to and to > from then
    problem("%s:%d: includes %s, whose folder comes later", path, line, included)
  elseif PRIVATE[included] and from ~= to and not path:find("/test/") then
    problem("%s:%d: includes %s, which is private to its folder", path, line, included)
  elseif to and not from and not EXPORTED[included] and not path:find("/test/") then
    problem("%s:%d: includes %s instead of durable.h", path, line, included)
  end
end

local function check_binding_include(path, line, included)
  if path == "lua/src/core.c" and border.is_application("lua/src/" .. included) and included ~= "app/app.h" then
    problem("%s:%d: includes %s instead of app/app.h", path, line, included)
  end
  local from, to = binding_rank(path), exists("lua/src/" .. included) and binding_rank("lua/src/" .. included)
  if from and to and to > from then
    problem("%s:%d: includes %s, whose folder comes later", path, line, included)
  end
end

local function check_header(path, line, included)
  if path:find("/test/") or not path:find("^core/hub/.*%.h$") then return end
  local from, to = room_rank(path), room_rank("core/" .. included)
  if from and from > 0 and to and to > from then
    problem("%s:%d: includes %s, whose room comes later", path, line, included)
  end
end

local function check_includes(path)
  local where, number = place(path), 0
  local in_test = path:find("/test/") ~= nil
  for line in io.lines(path) do
    number = number + 1
    local own = line:match('^%s*#%s*include%s*"([^"]+)"')
    local system = line:match("^%s*#%s*include%s*<([^>]+)>")
    if own and own:find("^l[ua][ux]") then system = own end
    if system then
      for pattern, kind in pairs(SYSTEM_HEADER) do
        local allowed = where == "lua" or (kind ~= "lua" and (is_outer(path) or in_test))
        if system:find(pattern) and not allowed then
          problem("%s:%d: includes <%s>", path, number, system)
        end
      end
    elseif own then
      check_own_include(path, number, where, own)
      check_header(path, number, own)
      check_durable_include(path, number, own)
      check_binding_include(path, number, own)
    end
  end
end

local function kind_of(symbol)
  if symbol:find("^uv_") then return "uv" end
  if symbol:find("^lua_") or symbol:find("^luaL_") then return "Lua" end
  for kind, names in pairs(FORBIDDEN) do
    if names[symbol] then return kind end
  end
end

-- nm's own letters call a constant table of pointers (.data.rel.ro) "d": the section decides.
local function is_writable(section)
  return (section:find("^%.[td]data") or section:find("^%.data") or section:find("^%.t?bss")
    or section == "*COM*") and not section:find("^%.data%.rel%.ro")
end

local defined_in, used_by = {}, {} -- global symbols: the file that defines each, and the files that use it

local function note_symbol(path, name, class)
  if class == "U" then
    used_by[name] = used_by[name] or {}
    table.insert(used_by[name], path)
  elseif class:find("%u") then
    defined_in[name] = path
  end
end

-- `rank_of` gives the place of a file in an order, or nil for a file outside it.
local function check_order(rank_of)
  for name, file in pairs(defined_in) do
    for _, user in ipairs(not ENTRY_POINTS[name] and used_by[name] or {}) do
      local from, to = rank_of(user), rank_of(file)
      if from and to and to > from then problem("%s: uses %s of %s, whose folder comes later", user, name, file) end
    end
  end
end

local function check_symbol_use(user, name, file)
  local what = ("%s: uses %s of %s"):format(user, name, file)
  check_storage_use(user, file, what)
  if is_public_only(place(user)) and name:find("^ph__") then problem("%s, which is private to the core", what) end
  if place(user) == "storage" and place(file) == "net/tcp" then problem("%s, which belongs to the event loop", what) end
end

local function check_symbol_uses()
  for name, file in pairs(defined_in) do
    for _, user in ipairs(used_by[name] or {}) do
      check_symbol_use(user, name, file)
    end
  end
end

-- For each file of core/hub/durable: the set of those that it calls, directly or not.
local function durable_callees()
  local callees = {}
  for name, file in pairs(defined_in) do
    for _, user in ipairs(durable_rank(file) and used_by[name] or {}) do
      if durable_rank(user) then
        callees[user] = callees[user] or {}
        callees[user][file] = true
      end
    end
  end
  for via, onward in pairs(callees) do
    for _, reached in pairs(callees) do
      for file in pairs(reached[via] and onward or {}) do
        reached[file] = true
      end
    end
  end
  return callees
end

local function check_durable_cycles()
  local callees = durable_callees()
  for file, reached in pairs(callees) do
    local cycle = {}
    for other in pairs(reached) do
      if callees[other] and callees[other][file] then table.insert(cycle, other) end
    end
    table.sort(cycle)
    if #cycle > MOST_IN_CYCLE and cycle[1] == file then
      problem("%d files call each other in a cycle: %s", #cycle, table.concat(cycle, " "))
    end
  end
end

-- The set of the fields after `prefix` that the text assigns to or increments, whole or in part.
local function assigned_fields(text, prefix)
  local fields = {}
  local target = prefix .. "([%w_]+)[%w_.]*"
  for _, pattern in ipairs({ target .. " [-+|&^]?=%s", target .. "[-+][-+]", "[-+][-+]" .. target }) do
    for field in text:gmatch(pattern) do
      fields[field] = true
    end
  end
  return fields
end

local function check_part_writes(path, text, part_rank)
  local written = assigned_fields(text, "h%->durable%.")
  for part in text:gmatch("\n +[%w_]+ %*[%w_]+ = &h%->durable%.([%w_]+)") do
    written[part] = true
  end
  for part in pairs(written) do
    if part_rank[part] ~= durable_rank(path) then problem("%s: may change durable.%s of another folder", path, part) end
  end
end

-- A field of ph_peer belongs to the folder of the same name, or else to peers.
local function check_peer_writes(path, text)
  for definition in text:gmatch(".-\n}\n") do
    for variable in definition:gmatch("ph_peer,? %*?([%w_]+)") do
      for field in pairs(assigned_fields(definition, "%f[%w_]" .. variable .. "%->")) do
        local owner = DURABLE_RANK[field] or DURABLE_RANK.peers
        if owner ~= durable_rank(path) then problem("%s: changes ph_peer.%s of another folder", path, field) end
      end
    end
  end
end

local function check_outside_durable(path)
  local file <close> = assert(io.open(path))
  local text = file:read("a")
  if text:find("%f[%w_]hu?b?%->durable%.") or text:find("ph_durable %*") then
    problem("%s: uses a part of ph_durable instead of a function of durable.h", path)
  end
  check_peer_writes(path, text)
end

-- nm does not see fields. A part of ph_durable belongs to the folder that declares its type.
local function check_durable_state(texts)
  local type_rank, part_rank = {}, {}
  for path, text in pairs(texts) do
    for name in text:gmatch("\n} (ph_[%w_]+);") do
      type_rank[name] = durable_rank(path)
    end
  end
  local parts = texts["core/hub/durable/durable.h"]:match("struct ph_durable (%b{})")
  for type_name, part in parts:gmatch("(ph_[%w_]+) %*?([%w_]+);") do
    part_rank[part] = assert(type_rank[type_name], type_name)
  end
  for path, text in pairs(texts) do
    local alias = text:match("ph_durable %*([%w_]+) =")
    local expanded = alias and text:gsub("%f[%w_]" .. alias .. "%->", "h->durable.") or text
    for part in expanded:gmatch("%->durable%.([%w_]+)") do
      local rank = part_rank[part]
      if rank and rank > durable_rank(path) then problem("%s: uses durable.%s of a later folder", path, part) end
    end
    if not path:find("/test/") then
      check_part_writes(path, expanded, part_rank)
      check_peer_writes(path, text)
    end
  end
end

local function check_durable(paths)
  local texts = {}
  for _, path in ipairs(paths) do
    if durable_rank(path) then
      local file <close> = assert(io.open(path))
      texts[path] = file:read("a")
      local _, lines = texts[path]:gsub("\n", "")
      if path:find("%.h$") and lines > MOST_HEADER_LINES then problem("%s: has %d lines", path, lines) end
    elseif path:find("^core/hub/durable/") then
      problem("%s: its folder is not in DURABLE", path)
    elseif path:find("^core/hub/") and not path:find("/test/") then
      check_outside_durable(path)
    end
  end
  check_order(durable_rank)
  check_durable_cycles()
  check_durable_state(texts)
end

local function check_object(path, object)
  for _, line in ipairs(lines_of("nm -f sysv '" .. object .. "'")) do
    local name, class, section = line:match("^(%S+)%s*|[^|]*|%s*(%S)%s*|[^|]*|[^|]*|[^|]*|%s*(%S*)")
    if name then note_symbol(path, name, class) end
    if name and class == "U" then
      local kind = kind_of((name:gsub("@.*", "")))
      local is_allowed = kind ~= "Lua" and is_outer(path)
      if kind and not is_allowed then problem("%s: imports the %s symbol %s", path, kind, name) end
    elseif name and is_writable(section) and not is_outer(path) then
      problem("%s: holds the writable global %s", path, name)
    end
  end
end

local function check_binding(path, object)
  for _, line in ipairs(lines_of("nm -g '" .. object .. "'")) do
    local class, name = line:match("(%S) (%S+)$")
    note_symbol(path, name, class)
  end
end

local CORE_SUPPORT = set(border.CORE_SUPPORT)

local function check_support(path)
  local file <close> = assert(io.open(path))
  local code = file:read("a"):gsub("/%*.-%*/", "")
  local is_support = false
  for _, pattern in ipairs(border.SUPPORT_PATTERNS) do
    if code:find(pattern) then is_support = true end
  end
  local is_listed = CORE_SUPPORT[path:match("^core/(.*)")]
  if is_support and not is_listed then
    problem("%s: supports the application layer, and is not in CORE_SUPPORT", path)
  elseif is_listed and not is_support then
    problem("%s: no longer supports the application layer, so delete it from CORE_SUPPORT", path)
  end
end

local function check_exports(shared)
  local count = 0
  for _, line in ipairs(lines_of("nm -D --defined-only '" .. shared .. "'")) do
    local name = line:match("(%S+)$")
    count = count + 1
    if not name:find("^luaopen_") then problem("%s exports %s", shared, name) end
  end
  if count == 0 then problem("%s exports nothing", shared) end
end

local objdir, shared = assert(arg[1]), assert(arg[2])
local objects = 0
for i = 4, #arg do
  local path = arg[i]
  if path:find("^spec/") or path:find("^lua/keeper/") then goto continue end -- above them all, and a program of its own
  check_includes(path)
  if path:find("^core/") and not path:find("/test/") then check_support(path) end
  if path:find("^core/hub/") and not room_rank(path) then problem("%s: its folder is not in ROOMS", path) end
  if path:find("^lua/src/") and not binding_rank(path) then problem("%s: its folder is not in BINDING", path) end
  local where = place(path)
  if where == "storage" and not path:find("/test/") and not STORAGE_PARTS[storage_part(path)] then
    problem("%s: its folder is not in STORAGE_PARTS", path)
  end
  if path:find("%.c$") and not path:find("/test/") then
    local check = where == "lua" and check_binding or check_object
    check(path, objdir .. "/" .. path:gsub("%.c$", ".o"))
    objects = objects + 1
  end
  ::continue::
end
check_symbol_uses()
check_order(layer_rank)
check_order(room_rank)
check_order(binding_rank)
check_durable({ table.unpack(arg, 4) })
check_exports(shared)
print(("layers: %d files, %d objects, %d problems"):format(#arg - 3, objects, problems))
os.exit(problems == 0)
