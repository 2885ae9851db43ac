-- Caching, ranges, compressed copies and single-page applications. serve_spec.lua tests which files are private.
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local network = require "spec.support.network"

local TIME, DATE = 784111777, "Sun, 06 Nov 1994 08:49:37 GMT"
local EARLIER, LATER = "Sat, 05 Nov 1994 08:49:37 GMT", "Mon, 07 Nov 1994 08:49:37 GMT"

describe("static files", function()
  local folder, node
  setup(function()
    folder = folders.new()
    node = gateway.serve(gateway.APP, { args = { "--static", folder } })
  end)
  teardown(gateway.finish)

  local function write(name, text, time)
    folders.write(folder .. name, text)
    assert(uv.fs_utime(folder .. name, time or TIME, time or TIME))
  end

  -- The connection is closed, because the client of the specs would wait for the body of a 304.
  local function get(path, headers, method)
    headers = headers or {}
    headers.Connection = "close"
    return node:request(method or "GET", path, nil, headers)
  end

  local function tag_of(path, headers) return select(3, get(path, headers)).etag end

  it("are revalidated by their tag or their date", function()
    write("/a.js", "first")
    local _, _, headers = get "/a.js"
    assert.same({ "no-cache", DATE }, { headers["cache-control"], headers["last-modified"] })
    local tag = headers.etag
    for i, case in ipairs {
      { 304, { ["If-None-Match"] = tag } }, { 304, { ["If-None-Match"] = '"x", W/' .. tag } },
      { 304, { ["If-None-Match"] = "*" } }, { 304, { ["If-None-Match"] = '"x"', ["if-none-match"] = tag } },
      { 304, { ["If-None-Match"] = tag, Range = "bytes=9-" } },
      { 200, { ["If-None-Match"] = '"x"', ["If-Modified-Since"] = DATE } },
      { 304, { ["If-Modified-Since"] = DATE } }, { 304, { ["If-Modified-Since"] = "Sunday, 06-Nov-94 08:49:37 GMT" } },
      { 304, { ["If-Modified-Since"] = os.date("!%a %b %d %H:%M:%S %Y", os.time() + 2) } },
      { 200, { ["If-Modified-Since"] = EARLIER } }, { 200, { ["If-Modified-Since"] = "soon" } },
      { 200, { ["If-Modified-Since"] = LATER } }, -- a rollback
      { 200, { ["If-Match"] = tag, ["If-Unmodified-Since"] = EARLIER } }, { 412, { ["If-Match"] = "W/" .. tag } },
      { 200, { ["If-Unmodified-Since"] = DATE } }, { 412, { ["If-Unmodified-Since"] = EARLIER } },
    } do
      local status, body = get("/a.js", case[2])
      assert.same({ case[1], case[1] == 200 }, { status, body == "first" }, i)
    end
    assert.equal(304, (get("/_client.js", { ["If-None-Match"] = tag_of "/_client.js" })))
  end)

  it("have a tag that follows the content, whatever time a build gives them", function()
    write("/b.js", "one")
    local tag = tag_of "/b.js"
    write("/b.js", "two")
    assert.not_equal(tag, tag_of "/b.js")
    write("/b.js", "one", TIME + 5)
    assert.equal(tag, tag_of "/b.js")
  end)

  it("are served in ranges", function()
    write("/a.mp4", "0123456789")
    local tag, huge = tag_of "/a.mp4", ("9"):rep(300)
    for range, expected in pairs {
      ["0-1"] = { "01", "0-1" }, ["7-"] = { "789", "7-9" }, ["-2"] = { "89", "8-9" }, ["9-" .. huge] = { "9", "9-9" },
      ["-" .. huge] = { "0123456789", "0-9" },
    } do
      local status, body, headers = get("/a.mp4", { Range = "bytes=" .. range })
      assert.same({ 206, expected[1], ("bytes %s/10"):format(expected[2]) }, { status, body, headers["content-range"] })
    end
    for _, range in ipairs { "10-", "-0", "5-2", huge .. "-" } do
      local status, _, headers = get("/a.mp4", { Range = "bytes=" .. range })
      assert.same({ 416, "bytes */10" }, { status, headers["content-range"] })
    end
    for _, range in ipairs { "bytes=-", "lines=1-2", "bytes=0-1,4-5" } do
      assert.equal("0123456789", (select(2, get("/a.mp4", { Range = range }))))
    end
    for condition, status in pairs { [tag] = 206, [DATE] = 206, ["W/" .. tag] = 200, ['"x"'] = 200, [LATER] = 200 } do
      assert.equal(status, get("/a.mp4", { Range = "bytes=1-", ["If-Range"] = condition }), condition)
    end
    local status, body, headers = get("/a.mp4", nil, "HEAD")
    assert.same({ 200, "", "10", "bytes" }, { status, body, headers["content-length"], headers["accept-ranges"] })
  end)

  it("may be larger than 4 GiB", function()
    local file = assert(io.open(folder .. "/long.mp4", "w"))
    file:seek("set", 5 << 30)
    file:write "end":close()
    assert.equal("end", (select(2, get("/long.mp4", { Range = "bytes=-3" }))))
  end)

  it("come from a compressed copy that the client accepts, unless that is outdated or private", function()
    for tail, text in pairs { [""] = "plain", [".gz"] = "gzip", [".br"] = "br" } do write("/c.css" .. tail, text) end
    local function check(expected, accepted, range)
      local _, body, headers = get("/c.css", { ["Accept-Encoding"] = accepted, Range = range })
      assert.same({ expected, expected, "Accept-Encoding", "text/css; charset=utf-8" },
        { body, headers["content-encoding"] or "plain", headers.vary, headers["content-type"] }, accepted)
    end
    for accepted, expected in pairs {
      ["GZIP, deflate"] = "gzip", ["gzip, br"] = "br", ["br; q=0.5, gzip"] = "gzip", ["*, br;q=0"] = "gzip",
      ["gzip;q=0.0"] = "plain", ["identity, gzip;q=0.1"] = "plain", [",;q=."] = "plain",
    } do
      check(expected, accepted)
    end
    check("plain", "gzip", "bytes=0-")
    assert.not_equal(tag_of "/c.css", tag_of("/c.css", { ["Accept-Encoding"] = "gzip" }))
    write("/c.css.br", "br", TIME - 1)
    check("gzip", "gzip, br")
    assert(os.rename(folder .. "/c.css.gz", folder .. "/.hidden"))
    assert(uv.fs_symlink(".hidden", folder .. "/c.css.gz"))
    check("plain", "gzip, br")
  end)

  it("keep the query in the redirect to a directory", function()
    assert(uv.fs_mkdir(folder .. "/join", 448))
    assert.equal("join/?room=a%26b&c=%C3%A9?", select(3, get "/join?room=a%26b&c=é?").location)
  end)

  it("may be the links of a Kubernetes volume, but no other links to hidden files", function()
    for _, name in ipairs { "/map", "/map/..2026_01.5", "/.git" } do assert(uv.fs_mkdir(folder .. name, 448)) end
    for _, name in ipairs { "/map/..2026_01.5/index.html", "/map/..2026_01.5/.env", "/.git/a" } do write(name, "x") end
    for name, target in pairs {
      ["..data"] = "..2026_01.5", ["index.html"] = "..data/index.html", env = "..data/.env", git = "../.git/a",
    } do
      assert(uv.fs_symlink(target, folder .. "/map/" .. name))
    end
    assert.equal(200, (get "/map/"))
    for _, name in ipairs { "..data/index.html", "..2026_01.5/index.html", "env", "git" } do
      assert.equal(404, get("/map/" .. name), name)
    end
  end)

  it("may not be links into other directories whose names begin with two dots", function()
    assert(uv.fs_mkdir(folder .. "/..private", 448))
    write("/..private/notes.txt", "x")
    assert(uv.fs_symlink("..private/notes.txt", folder .. "/notes.txt"))
    assert.equal(404, (get "/notes.txt"))
  end)

  it("do not include a Kubernetes Secret, unless it is the static directory itself", function()
    local problem = network.missing() -- a mount namespace needs the same rights
    if problem then return pending(problem) end
    local volume = folder .. "/secrets"
    assert(uv.fs_mkdir(volume, 448))
    local MOUNT = [[
      (unset LD_PRELOAD && mount -t tmpfs tmpfs "$0" && cd "$0" && mkdir ..2026_01.5 && ln -s ..2026_01.5 ..data &&
        echo 1 >..data/token.json && ln -s ..data/token.json . && echo x >plain.txt) && exec "$@"
    ]]
    local function serve(root)
      return gateway.serve(gateway.APP,
        { args = { "--static", root }, within = { "unshare", "-m", "sh", "-c", MOUNT, volume } })
    end
    local above = serve(folder)
    assert.equal(404, (above:get "/secrets/token.json"))
    assert.equal(200, (above:get "/secrets/plain.txt"))
    assert.equal(200, (serve(volume):get "/token.json"))
  end)

  it("are closed after each kind of response", function()
    write("/closed.txt", "text")
    write("/closed.txt.gz", "gzip")
    write("/closed.txt.br", "br", TIME - 1)
    for name, value in pairs {
      Range = "bytes=9-", ["If-Match"] = '"x"', ["If-None-Match"] = "*", ["Accept-Encoding"] = "*",
    } do
      get("/closed.txt", { [name] = value })
    end
    eventually(function()
      local list <close> = assert(io.popen(("ls -l /proc/%d/fd 2>&1"):format(node.process.pid)))
      return not list:read "a":find "closed.txt"
    end)
  end)

  it("give the unknown pages of a single-page application its index.html", function()
    write("/index.html", "page")
    write("/real.txt", "real")
    assert.equal(404, (get "/orders/7"))
    local spa = gateway.serve(gateway.APP, { secret = gateway.SECRET, args = { "--static", folder, "--spa" } })
    local visitor, HTML = gateway.at(spa.port), "text/html,*/*;q=0.8"
    for _, case in ipairs {
      { "page", "/orders/7?tab=1" }, { "page", "/orders/" }, { "page", "/users/ann.lee" },
      { "page", "/topics/node.js", HTML }, { "real", "/real.txt", HTML }, { 404, "/assets/gone.js", "*/*" },
      { 404, "/walet/a", "application/json" }, { 404, "/.env", HTML }, { 404, "/.well-known/x" },
      { 401, "/wallet/a", HTML }, { 401, "/_openapi", HTML },
      { "page", "/wallet/a", "text/html,application/xhtml+xml,*/*;q=0.8" },
    } do
      local status, body, headers = visitor:get(case[2], { Accept = case[3] })
      local depends_on_accept = case[2] ~= "/real.txt" and case[2] ~= "/_openapi"
      assert.equal(depends_on_accept, (headers.vary or ""):match "^[^,]*" == "Accept", case[2])
      assert.equal(case[1], status == 200 and body or status, case[2])
    end
    assert.equal(404, (spa:post "/orders/7"))
    assert.equal("spa", select(2, require "phub.gateway".check { spa = true }).key)
  end)
end)
