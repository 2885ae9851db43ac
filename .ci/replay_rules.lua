-- Checks that only the table of the rules of replays knows which release has which rule.
--
--   lua5.4 .ci/replay_rules.lua [DIRECTORY]
--
-- Other files of the application layer ask for a rule by its name. They may name a release only in the call of a gate
-- of phub.internal.release, which is about the other nodes.
local TABLE = "once/replay/rules.lua"
local ADVICE = "add a row to " .. TABLE .. ", and ask for the rule by its name"

local REFUSED = {
  "%f[%w_]run%.version%f[^%w_]",
  "%f[%w_]head%.version%f[^%w_]",
  "%f[%w_]notes%.rules%f[^%w_]",
  "%f[%w_]OF_RELEASE%f[^%w_]",
  "%f[%w_]V%d+_%d+%f[^%w_]",
  "%f[%w_]release%.[%l_]+%([^,()]*,%s*%d+", -- a gate with a bare number
}

local function without_release(call) return (call:gsub("release%.V%d+_%d+", "since")) end

-- Without comments and the releases of gates. Each line keeps its number.
local function code_of(path)
  local file <close> = assert(io.open(path))
  local code = file:read "a":gsub("%-%- [^\n]*", ""):gsub("%-%-%-[^\n]*", "")
  return (code:gsub("%f[%w_]release%.[%l_]+%b()", without_release))
end

local problems = 0

local function check_file(path)
  local number = 0
  for line in code_of(path):gmatch "([^\n]*)\n" do
    number = number + 1
    for _, pattern in ipairs(REFUSED) do
      local found = line:match(pattern)
      if found then
        problems = problems + 1
        print(("%s:%d: %s decides by a release: %s"):format(path, number, found, ADVICE))
      end
    end
  end
end

local root, files = (arg[1] or "lua/phub/app"):gsub("/+$", ""), 0
local listing <close> = assert(io.popen(("find '%s' -name '*.lua' | sort"):format(root)))
for path in listing:lines() do
  files = files + 1
  if path ~= root .. "/" .. TABLE then check_file(path) end
end
print(("Rules of replays: %d files, %d problems"):format(files, problems))
os.exit(problems == 0 and files > 0)
