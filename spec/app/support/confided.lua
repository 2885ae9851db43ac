-- A program that is given secrets, and fails in many ways. None of its own errors quotes a secret.
local actor = require "phub.actor"
local gateway = require "phub.gateway"
local gen_server = require "phub.gen_server"
local http = require "phub.http"
local json = require "phub.json"
local mistakes = require "spec.app.support.confided_mistakes"
local phub = require "phub"
local process = require "phub.process"
local supervisor = require "phub.supervisor"
local topic = require "phub.topic"

local function allow() return true end

local Vault = actor("vault", { allow = allow, reads = { "peek" }, rows = { notes = {} },
  public = { try = "how: string, secret: any", peek = "how: string, secret: any", keep = "secret: any",
    report = "secret: any" },
  view = function(self) return { [self.text or "nothing"] = self.text and print } end })

-- A user's claims say what `allow` and the list's query do wrong.
local function misjudge(user) return mistakes.ANYWHERE[user.how].run(user.secret) end
local function echo(_, secret) return secret end

actor("gate", { allow = misjudge, public = { echo = "secret: any" },
  lists = { all = { query = misjudge }, by = { params = "text: string", query = function(_, params)
    return { where = { { "text", "=", params.text .. "\0" } } }
  end } } }).echo = echo
actor("door", { allow = function(user, _, _, _) return misjudge(user) end,
  public = { echo = "secret: any" } }).echo = echo

local Witness = actor("witness", {})
function Witness:note(value) self.last = value end
function Witness.echo(_, value) return value end
function Witness.reject() error "rejected" end

function Vault:keep(secret) self.secret, self.text = secret, json.encode(secret) end
function Vault:try(how, secret) return mistakes.METHODS[how].run(secret, self) end
function Vault:peek(how, secret) return mistakes.ANYWHERE[how].run(secret, self) end
function Vault.report(_, secret) return { select(2, mistakes.WAITING.database_refuses.run(secret)) } end
function Vault.later(_, how, secret) actor.after(10, "try", how, secret) end
function Vault.start(_, how, secret) actor.task("work", how, secret) end
function Vault.start_map(_, how, secret) actor.task("spread", how, secret) end
function Vault.tasks.work(_, how, secret) return mistakes.WAITING[how].run(secret) end
function Vault.tasks.item(_, item) return mistakes.WAITING[item.how].run(item.secret) end
function Vault.tasks.spread(_, how, secret) actor.map("item", { { how = how, secret = secret } }) end

-- Each attempt makes another call than the one before.
local attempts = 0
function Vault.diverge(_, secret)
  attempts = attempts + 1
  actor.step("fetch", function() return secret end)
  Witness "echo":echo(secret)
  Witness "note":note(secret, attempts)
  error "halfway"
end

function Vault.cast_in_vain(_, secret) Witness(actor.name(), { cast = true }):reject(secret) end

gateway.route("POST /try/{token}", function(request)
  local given = assert(json.decode(request.body))
  assert(mistakes.WAITING[given.how].run(given.secret))
end)
gateway.route("GET /headers", function(request) return { headers = request.headers.authorization } end)
gateway.route("GET /header", function(request) return { headers = { [request.headers.cookie] = "" } } end)
gateway.route("GET /upstream", function(request)
  local url = ("https://me:%s@upstream.test/%s?key=%s"):format(request.query.q, request.query.q, request.query.q)
  local response, err = http.request { url = url, headers = request.headers, retry_for = 0 }
  return { json = response and assert(json.decode(response.body)) or { error = err } }
end)

-- ---- A plain server

local Plain = {}
package.loaded.confided_server = Plain

function Plain.init(secret) return { secret = secret } end
function Plain.start(secret) return gen_server.start_link(Plain, secret) end
function Plain.misstart(secret) return secret end
function Plain.handle_call(_, message) return mistakes.ANYWHERE[message[1]].run(message[2]) end
function Plain.handle_cast(_, message) mistakes.ANYWHERE[message[1]].run(message[2]) end

function Plain.listen(how, secret)
  process.spawn(function()
    topic.subscribe("news", { info = secret })
    topic.publish("news", secret)
    process.receive()
    assert(mistakes.ANYWHERE[how].run(secret))
  end)
end

-- The child crashes until its supervisor gives up. The others fail at their start.
function Plain.supervise(how, secret)
  process.spawn(function()
    local function fail() return mistakes.ANYWHERE[how].run(secret) end
    process.trap_exit(true)
    for _, start in ipairs { fail, Plain.misstart } do
      local _, err = supervisor.start_link { children = { { id = "a", start = { start, secret } } } }
      process.spawn(function() error(err) end)
    end
    local parent = assert(supervisor.start_link { children = { { id = "a", start = { Plain.start, secret } } } })
    while process.alive(parent) do
      local children = supervisor.which_children(parent)
      if children and children[1].pid then gen_server.call(children[1].pid, { how, secret }) end
      process.sleep(10)
    end
  end)
end

-- The handlers have the secret among their arguments, and in the event's data.
function Plain.mishandle(how, secret) return mistakes.ANYWHERE[how].run(secret) end
function Plain.hook(id, how, secret)
  Plain.hub()
  local handler = { id = id, m = "confided_server", f = "mishandle", a = { how, secret, phub.hook.ANY } }
  assert(phub.register_hook_handlers("plain", phub.hook.registry_pid_inserted, { handler }))
  assert(phub.start_child("plain", { id = id, start = { "confided_server", "start", { secret } } },
    { awaitable = true, metadata = { secret = secret } })):await()
  assert(phub.cancel_hook_handlers("plain", phub.hook.registry_pid_inserted, { id }))
end

function Plain.hub() return phub.is_alive "plain" or assert(phub.start_link { hub_id = "plain", storage = false }) end
