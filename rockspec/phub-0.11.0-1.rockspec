-- phub has no public address yet: its source is the git clone that holds this file. LuaRocks does not tell a
-- rockspec where it lies, but names its chunk by the path, and each function's bytecode holds that name. A
-- rockspec that is published says `source = { url = <address>, tag = <tag> }` instead.
local clone = ("").dump(function() end):match "(/%C*)/rockspec/" or ""

rockspec_format = "3.0"
package = "phub"
version = "0.11.0-1"
source = {
  url = "git+file://" .. clone .. "/.",
  dir = ".",
}
description = {
  summary = "Supervised processes kept running across a cluster of Lua nodes",
  detailed = [[
    phub runs child processes on the nodes of a cluster: each child has its place, every node
    knows where everything runs, and a node that joins, leaves or dies moves only what must move.
    Needs the libraries GLib, jansson, libcurl, libedit, libmicrohttpd, libpq, libuv, mimalloc, msgpack-c, OpenSSL,
    SQLite, wslay, xxHash and yajl with their headers. Schedules with a time zone read tzdata.]],
  license = "MIT",
}
supported_platforms = { "linux" }
dependencies = {
  "lua >= 5.4, < 5.6",
}
-- These name no files, because LuaRocks would report only the first missing one: make checks for all of them at once.
-- They are declared so that a variable such as WSLAY_DIR reaches the build.
external_dependencies = {}
local include_dirs, library_dirs = "", ""
for name in ("CURL EDIT GLIB JANSSON MICROHTTPD MIMALLOC MSGPACK OPENSSL PQ SQLITE UV WSLAY XXHASH YAJL"):gmatch "%S+" do
  external_dependencies[name] = {}
  include_dirs = include_dirs .. " $(" .. name .. "_INCDIR)"
  library_dirs = library_dirs .. " $(" .. name .. "_LIBDIR)"
end
build = {
  type = "make",
  build_target = "parallel",
  variables = {
    BY_LUAROCKS = "1",
    PHUB_DEPS = "check",
    CFLAGS = "$(CFLAGS)",
    INCLUDE_DIRS = include_dirs,
    LIBRARY_DIRS = library_dirs,
    LUA = "$(LUA)",
    LUA_INCDIR = "$(LUA_INCDIR)",
    LUADIR = "$(LUADIR)",
    LIBDIR = "$(LIBDIR)",
    BINDIR = "$(BINDIR)",
  },
  copy_directories = {},
}
test = {
  type = "command",
  script = "rockspec/test.lua",
}
