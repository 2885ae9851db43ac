-- slow: installs React, Svelte and Vite with npm, and needs Chromium and nginx
-- timeout: 600
-- The components of the manual, with the guide's tracker and the package of `phub types`.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local nginx = require "spec.app.support.nginx"
local os_process = require "spec.support.os_process"

local GUIDE, REFERENCE = folders.read "doc/guide/live.md", folders.read "doc/api/stores.md"
local PACKAGES = "vite@8.4.6 react@19.3.1 react-dom@19.3.1 svelte@5.66.0 svelte-check@4.8.2 typescript@7.1.2 " ..
  "@types/react@19.3.5 @sveltejs/ts-content-mapper@0.2.2"
local HOOK, CLIENT = REFERENCE:match "```ts\n(.-)```.*```ts\n(.-)```"
local PROXY, DEFAULT_URL = REFERENCE:match "```js\n(.-)```", "http://127%.0%.0%.1:8080"
local BUILD_MS = 300000

local FILES = {
  ["package.json"] = '{ "type": "module" }',
  ["tsconfig.json"] = [[{ "include": ["*.ts", "*.tsx", "*.svelte"], "compilerOptions": {
    "strict": true, "noEmit": true, "target": "es2022", "module": "esnext", "moduleResolution": "bundler",
    "jsx": "react-jsx", "types": ["vite/client"], "verbatimModuleSyntax": true, "noUnusedLocals": true,
    "skipLibCheck": true },
    "contentMappers": [{ "package": "@sveltejs/ts-content-mapper", "include": ["*.svelte"] }] }]],
  ["tracker.lua"] = GUIDE:match "```lua\n(.-)```" .. folders.read "doc/api/logins.md":match "```lua\n(.-)```" .. [[
    function User:register() -- a cheap hash of "secret"
      self.hash = "$scrypt$ln=4,r=8,p=1$YSBzYWx0IGZvciB0ZXN0cw$v3UdIUorqGGnXGEcxElYh3ipAM2lbcVyOQfwYT9LaOc"
    end
    gateway.route("POST /register", function() return { json = assert(User "bob":register()) } end)]],
  ["useLive.ts"] = HOOK,
  ["client.ts"] = CLIENT,
  ["Issues.tsx"] = GUIDE:match "```tsx\n(.-)```",
  ["App.svelte"] = [[
    <script lang="ts">
      import { client } from "./client";
      import Issues from "./Issues.svelte";
      let project = $state(client.project("web"));
    </script>
    <Issues {project} />]],
  ["Issues.svelte"] = REFERENCE:match "```svelte\n(.-)```",
  ["index.html"] = '<div id="react"></div><div id="svelte"></div><script type="module" src="/main.jsx"></script>',
  ["vite.config.js"] = [[
    import { compile } from "svelte/compiler";
    const transform = (code, id, options) =>
      id.endsWith(".svelte") ? compile(code, { generate: options?.ssr ? "server" : "client" }).js.code : null;
    export default {
      ]] .. PROXY .. [[
      plugins: [{ name: "svelte", transform }], optimizeDeps: {
        include: ["react/jsx-dev-runtime", "svelte/internal/client", "svelte/internal/disclose-version"],
      },
    };]],
  ["main.jsx"] = [[
    import { connect } from "phub-client";
    import { StrictMode } from "react";
    import { createRoot } from "react-dom/client";
    import { mount } from "svelte";
    import { Issues } from "./Issues.tsx";
    import App from "./App.svelte";
    import { logIn } from "./client.ts";
    window.logIn = logIn;
    window.errors = [];
    window.onerror = console.error = (error) => errors.push(String(error));
    const options = Object.fromEntries(new URLSearchParams(location.search));
    options.token = () => sessionStorage.token;
    const project = connect(import.meta.env.VITE_PHUB_URL, options).project("web");
    createRoot(document.querySelector("#react")).render(<StrictMode><Issues project={project} /></StrictMode>);
    mount(App, { target: document.querySelector("#svelte") });
    // Counts the rows that leave the page.
    window.removed = 0;
    const countRemoved = (changes) => changes.flatMap((change) => [...change.removedNodes])
      .forEach((node) => (window.removed += /issue/.test(node.textContent)));
    new MutationObserver(countRemoved).observe(document.body, { childList: true, subtree: true });]],
  ["server.jsx"] = [[
    import { connect } from "phub-client";
    import { Issues } from "./Issues.tsx";
    import { useLive } from "./useLive.ts";
    import { renderToString } from "react-dom/server";
    import { render } from "svelte/server";
    import SvelteIssues from "./Issues.svelte";
    const project = connect(process.argv[2], { onState: console.log }).project("web");
    const Status = () => useLive(project.page.live({ last: 1 })).status;
    render(SvelteIssues, { props: { project } });
    console.log(renderToString(<><Status /><Issues project={project} /></>));]],
}

local function titles(first, last)
  local list = {}
  for id = first, last do table.insert(list, "issue " .. id) end
  return table.concat(list, "\n")
end

describe("pages of React and Svelte under Vite", function()
  after_each(gateway.finish)

  it("show a paged list through a login, edits, other claims and kills, until the member is removed", function()
    local folder = folders.new()
    local function sh(command)
      local result, out, errors = os_process.sh(("cd %s && %s"):format(folder, command), BUILD_MS,
        { env = { LD_PRELOAD = false } })
      assert(result.code == 0, out .. errors)
      return out
    end
    for name, text in pairs(FILES) do folders.write(folder .. "/" .. name, text) end
    local types = gateway.phub { "types", "--package", folder .. "/phub-client", folder .. "/tracker.lua" }
    assert.same({ code = 0 }, types:wait(gateway.MS))
    sh("npm install --no-audit --no-fund --ignore-scripts --prefer-offline ./phub-client " .. PACKAGES)
    sh "node_modules/.bin/svelte-check --tsconfig tsconfig.json"
    sh "node_modules/.bin/vite build && node_modules/.bin/vite build --ssr server.jsx --outDir server"
    assert.equal(1, #folders.names(folder .. "/dist/assets"), "the client is shipped twice")

    local nodes = gateway.cluster(folder .. "/tracker.lua", { "--static", folder .. "/dist", "--spa" })
    local proxy = nginx(nodes)
    assert.equal("loading<p>Loading</p>\n", sh("node server/server.js " .. proxy.url))
    local port = free_ports(1)[1]
    folders.write(folder .. "/.env.development", "VITE_PHUB_URL=" .. proxy.url)
    folders.write(folder .. "/vite.config.js", (FILES["vite.config.js"]:gsub(DEFAULT_URL, proxy.url)))
    gateway.javascript(folder .. "/node_modules/.bin/vite", folder, "--host", "127.0.0.1", "--port", tostring(port))
      :expect("Local", gateway.MS)

    local calls = 0
    local function change(method, args)
      calls = calls + 1
      eventually(function()
        return proxy:post("/project/web/" .. method, args, gateway.as("ann", "key" .. calls)) == 200
      end, gateway.MS)
    end
    change("create", {})
    change("invite", { user = "bob" })
    for id = 1, 25 do change("add", { title = "issue " .. id }) end

    local browser = require "spec.support.browser".start()
    local _ <close> = setmetatable({}, { __close = function() browser:stop() end })
    local path = "/projects/web"
    local pages = {
      browser:open(proxy.url .. path),
      browser:open(proxy.url .. path .. "?transport=socket"),
      browser:open("http://127.0.0.1:" .. port .. path .. "?transport=socket"),
    }
    local function all_show(selector, text)
      for _, page in ipairs(pages) do
        eventually(function() return page:text(selector) == text, page:text "body" end, gateway.MS)
      end
    end
    local function all_run(script)
      for _, page in ipairs(pages) do page:run(script) end
    end
    assert.equal(200, (proxy:post("/register", {})))
    for _, page in ipairs(pages) do eventually(function() return page:run "return !!window.logIn" end, gateway.MS) end
    all_run 'logIn("bob", "secret").catch(console.error)'
    all_show("#react", "Earlier\n" .. titles(6, 25))
    change("delete", { id = 25 })
    all_show("#react", "Earlier\n" .. titles(5, 24))
    all_show("#svelte", "Earlier\n" .. titles(5, 24))
    all_run 'removed = 0; for (const button of document.querySelectorAll("button")) button.click()'
    all_show("#svelte", titles(1, 24))
    all_run(("sessionStorage.token = %q"):format(gateway.jwt { sub = "bob", exp = os.time() + 3600, fva = 1 }))
    for i, node in ipairs(nodes) do
      node.process:kill()
      change("edit", { id = 1, title = "<b>edit " .. i })
      all_show("#react", "<b>edit " .. i .. "\n" .. titles(2, 24))
      node:start()
      for _, each in ipairs(nodes) do each:await_ready() end
    end
    for _, page in ipairs(pages) do assert.equal(0, page:run "return removed") end
    change("remove", { user = "bob" })
    change("add", { title = "secret" })
    all_show("body", "Only for members\nOnly for members")
    for _, page in ipairs(pages) do assert.same({}, page:run "return errors") end
  end)
end)
