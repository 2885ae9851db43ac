-- phub has no public address yet: its source is the git clone that holds this file. LuaRocks does not tell a
-- rockspec where it lies, but names its chunk by the path, and each function's bytecode holds that name. A
-- rockspec that is published says `source = { url = <address>, tag = <tag> }` instead.
local clone = ("").dump(function() end):match "(/%C*)/rockspec/" or ""

package = "phub"
version = "0.8.0-1"
source = {
  url = "git+file://" .. clone .. "/.",
  dir = ".",
}
description = {
  summary = "Supervised processes kept running across a cluster of Lua nodes",
  detailed = [[
    phub runs child processes on the nodes of a cluster: each child has its place, every node
    knows where everything runs, and a node that joins, leaves or dies moves only what must move.
    Needs the libraries jansson, libcurl, libmicrohttpd, libpq, wslay, libuv, mimalloc, msgpack-c, OpenSSL, SQLite and
    xxHash with their headers. Once phub is built, the first five are loaded only by programs that use them.
    Schedules with a time zone load GLib, and read tzdata.]],
  license = "MIT",
}
supported_platforms = { "linux" }
dependencies = {
  "lua >= 5.4, < 5.6",
}
-- Headers only: the build asks pkg-config for the libraries, whose names and folders vary.
-- LuaRocks accepts one path for a header, and libpq-fe.h is in include/postgresql/ on Debian but in include/ on other
-- systems. The folder of curl/curl.h varies too. So make checks for these two before it compiles anything, and names the
-- missing package.
external_dependencies = {
  JANSSON = { header = "jansson.h" },
  MICROHTTPD = { header = "microhttpd.h" },
  MIMALLOC = { header = "mimalloc.h" },
  MSGPACK = { header = "msgpack.h" },
  OPENSSL = { header = "openssl/ssl.h" },
  SQLITE = { header = "sqlite3.h" },
  UV = { header = "uv.h" },
  WSLAY = { header = "wslay/wslay.h" },
  XXHASH = { header = "xxhash.h" },
}
build = {
  type = "make",
  variables = {
    PHUB_DEPS = "check",
    CFLAGS = "$(CFLAGS)",
    LUA = "$(LUA)",
    LUA_INCDIR = "$(LUA_INCDIR)",
    LUADIR = "$(LUADIR)",
    LIBDIR = "$(LIBDIR)",
    BINDIR = "$(BINDIR)",
  },
}
