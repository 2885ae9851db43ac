-- This file has a folder of its own, so that a plain `luarocks make` finds only phub's rockspecs. As there, the source
-- is the git clone that holds this file.
local clone = ("").dump(function() end):match "(/%C*)/rockspec/" or ""

package = "phub-client"
version = "0.11.0-1"
source = {
  url = "git+file://" .. clone .. "/.",
  dir = ".",
}
description = {
  summary = "Calls phub actors exactly once and follows their views and events, from game engines and OpenResty",
  detailed = "One Lua file. The program passes in a WebSocket and a JSON library.",
  license = "MIT",
}
dependencies = {
  "lua >= 5.1, < 5.6",
}
build = {
  type = "builtin",
  modules = { phub_client = "lua/phub_client.lua" },
  copy_directories = {},
}
