-- Checks the layers of lua/phub, which doc/dev/architecture.md explains.
--
--   lua5.4 .ci/lua_layers.lua [DIRECTORY]
--
-- A unit is a directory of lua/phub, a file directly in it, or both if they have the same name. A unit may use itself
-- and the units before it. A `require` inside a function counts, and so does a look into package.loaded.

local LAYERS = {
  { "core", "internal" },
  { "process", "coroutine", "future", "gen_server", "supervisor", "topic", "json", "hook" },
  { "socket", "luv", "cqueues", "copas" },
  { "peer" },
  { "strategy", "hub", "start_result", "stop_result", "distributor", "hook_manager", "os_process" },
  { "once" },
  { "http", "find", "crypto", "rows", "cron" },
  { "inspect" },
  { "trace" },
  { "node", "init" },
  { "actor" },
  { "gateway" },
  { "command", "testing" },
}

local rank, count = {}, 0
for _, layer in ipairs(LAYERS) do
  for _, unit in ipairs(layer) do
    count = count + 1
    rank[unit] = count
  end
end

local USES = {
  "require%s*%(?%s*[\"'](phub[%w_.]*)[\"']",
  "require%s*,%s*[\"'](phub[%w_.]*)[\"']", -- pcall(require, ...)
  "package%.loaded%s*%[%s*[\"'](phub[%w_.]*)[\"']",
  "package%.loaded%.(phub)%f[^%w_]",
}

local problems = 0
local function problem(...)
  problems = problems + 1
  print(string.format(...))
end

local function check_use(place, unit, module)
  local used = module == "phub" and "init" or module:match "^phub%.([%w_]+)"
  if not used then return end
  if not rank[used] then
    problem("%s: uses %s, which is not in LAYERS", place, module)
  elseif rank[used] > rank[unit] then
    problem("%s: %s uses %s, which lies above it", place, unit, module)
  end
end

local function check_file(path, unit)
  if not rank[unit] then return problem("%s: %s is not in LAYERS", path, unit) end
  local number = 0
  for line in io.lines(path) do
    number = number + 1
    for _, pattern in ipairs(line:find "^%s*%-%-" and {} or USES) do
      for module in line:gmatch(pattern) do check_use(path .. ":" .. number, unit, module) end
    end
  end
end

local root, files = arg[1] or "lua/phub", 0
local listing <close> = assert(io.popen(("find '%s' -name '*.lua' | sort"):format(root)))
for path in listing:lines() do
  files = files + 1
  check_file(path, path:sub(#root + 2):match "^[^/.]+")
end
print(("Lua layers: %d files, %d problems"):format(files, problems))
os.exit(problems == 0 and files > 0)
