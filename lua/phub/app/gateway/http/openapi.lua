-- GET /_openapi: an OpenAPI 3.0 description of the public methods, the views and the lists.
local json = require "phub.json"
local lists = require "phub.app.gateway.http.lists"
local registry = require "phub.app.actor.base.registry"
local response = require "phub.app.gateway.http.response"
local signature = require "phub.internal.signature"

local ANY = json.object()
local STRING = { type = "string" }
local SCHEMAS = {
  string = STRING, integer = { type = "integer", format = "int64" }, number = { type = "number", format = "double" },
  boolean = { type = "boolean" }, any = ANY,
  name = { type = "string", minLength = 1, maxLength = registry.MAX_NAME },
}

local ERROR = { type = "object", required = { "error" }, properties = {
  error = {
    type = "object", required = { "code", "message" },
    properties = { code = STRING, message = STRING, reason = ANY, details = ANY },
  },
} }

local PAGE = { type = "object", required = { "rows", "next" }, properties = {
  rows = { type = "array", items = {
    type = "object", required = { "name", "fields" },
    properties = { name = STRING, fields = { type = "object", additionalProperties = ANY } },
  } },
  next = { type = "string", nullable = true, description = "`after` for the next page; null on the last one." },
  count = { type = "integer", description = "The rows on all pages, if the list or the query has `count`." },
} }

local QUERY = { type = "object", additionalProperties = false, properties = {
  where = { type = "object", additionalProperties = ANY,
    description = 'Values, or ranges {"from", "below"}. A null is refused.' },
  order = STRING, select = { type = "array", items = STRING }, after = STRING, min_version = SCHEMAS.integer,
  limit = { type = "integer", minimum = 1, maximum = 1000 }, timeout = SCHEMAS.number, count = SCHEMAS.boolean,
} }

local ERRORS = {
  [400] = "The request is malformed. Nothing ran.",
  [401] = "The token is missing or invalid. Nothing ran.",
  [403] = "The user may not do this. Nothing ran.",
  [404] = "There is no such type, method or actor.",
  [413] = "The body is too large. Nothing ran.",
  [422] = "The method has refused, or the key was used for another request.",
  [500] = "The application has failed. Do not repeat the request.",
  [503] = "This attempt did not run, and may be repeated.",
  [504] = "The outcome is unknown. Repeat the request only with the same Idempotency-Key.",
}

local NAME = { name = "name", ["in"] = "path", required = true, description = "The actor's name.",
  schema = SCHEMAS.name }
local KEY = { name = "Idempotency-Key", ["in"] = "header", description = "Calls with one key take effect once.",
  schema = { type = "string", minLength = 1, maxLength = 128 } }
local LIFETIME = { name = "Phub-Key-Lifetime", ["in"] = "header", description = "Seconds for which the key is kept.",
  schema = { type = "integer", minimum = 1 } }
local ACTORS = { name = "actor", ["in"] = "query", required = true, description = "TYPE/NAME",
  schema = { type = "array", items = STRING, minItems = 1, maxItems = 100 } }

---@param schema table
---@return table
local function json_content(schema) return { ["application/json"] = { schema = schema } } end

---@param schema table
---@return table
local function or_null(schema)
  if schema == ANY then return ANY end
  local copy = { nullable = true }
  for key, value in pairs(schema) do copy[key] = value end
  return copy
end

---@param shape phub.shape
---@param is_result? boolean  a client must then expect `json.null` in an optional field
---@return table
local function schema_of(shape, is_result)
  local element = shape.element and schema_of(shape.element, is_result)
  if shape.kind == "list" then return { type = "array", items = element } end
  if shape.kind == "map" then return { type = "object", additionalProperties = element } end
  if shape.kind ~= "record" then return SCHEMAS[shape.kind] end
  local properties, required = json.object(), {}
  for _, field in ipairs(shape.fields) do
    local schema = schema_of(field.shape, is_result)
    if is_result and field.is_optional then schema = or_null(schema) end
    properties[field.name] = schema
    if not field.is_optional then required[#required + 1] = field.name end
  end
  return { type = "object", properties = properties, required = required[1] and required, additionalProperties = false }
end

---@param slot? phub.shape.slot  of a result or a view
---@return table
local function result_content(slot)
  if not slot then return json_content(ANY) end
  local schema = schema_of(slot.shape, true)
  return json_content(slot.is_optional and or_null(schema) or schema)
end

---@param description string
---@param content table
---@param statuses integer[]  of the errors, beside those of every operation
---@return table
local function responses(description, content, statuses)
  local all = { [200] = { description = description, content = content } }
  for _, status in ipairs { 400, 401, 403, 404, 503, table.unpack(statuses) } do
    all[status] = { description = ERRORS[status], content = json_content { ["$ref"] = "#/components/schemas/Error" } }
  end
  return all
end

---@param def phub.actor.definition
---@param method string
---@return table
local function call_operation(def, method)
  local params = assert(signature.parse(def.public[method]))
  local body = schema_of { kind = "record", fields = params }
  return {
    operationId = def.name .. "." .. method, tags = { def.name },
    description = def.creators and (def.creators[method] and "Creates the actor if it does not exist." or
      'Refuses with the reason "no_actor" if the actor does not exist, and then stores no key.'),
    summary = signature.describe(method, def.public[method]), parameters = { NAME, KEY, LIFETIME },
    requestBody = { required = body.required ~= nil, content = json_content(body) },
    responses = responses("The method's result.", result_content(params.result), { 413, 422, 500, 504 }),
  }
end

---@param params phub.gateway.signature
---@param parameters table[]  gets them
---@return table[]
local function add_query_parameters(params, parameters)
  for _, param in ipairs(params) do
    local parameter = { name = param.name, ["in"] = "query", required = not param.is_optional }
    parameter.schema = SCHEMAS[param.type]
    if not parameter.schema then parameter.content = json_content(schema_of(param.shape)) end
    parameters[#parameters + 1] = parameter
  end
  return parameters
end

---@param def phub.actor.definition
---@param method string
---@return table
local function read_operation(def, method)
  local params = assert(signature.parse(def.public[method]))
  return {
    operationId = def.name .. ".read." .. method, tags = { def.name },
    summary = signature.describe(method, def.public[method]) .. ", which changes nothing",
    parameters = add_query_parameters(params, { NAME }),
    responses = responses("The reader's result.", result_content(params.result), { 422, 500, 504 }),
  }
end

---@param all table<string, table>  by path
---@param def phub.actor.definition
local function add_lists(all, def)
  local page = responses("A page of actors.", json_content { ["$ref"] = "#/components/schemas/Page" }, { 500 })
  all["/_find/" .. def.name] = { post = {
    operationId = def.name .. ".find", tags = { def.name }, summary = "Find actors, for backends only",
    requestBody = { content = json_content(QUERY) }, responses = page,
  } }
  for name, list in pairs(def.lists or {}) do
    all[("/_list/%s/%s"):format(def.name, name)] = { get = {
      operationId = def.name .. ".list." .. name, tags = { def.name }, summary = "Read the list " .. name,
      parameters = add_query_parameters(lists.params(list), {}), responses = page,
    } }
  end
end

---@return table<string, table>
local function paths()
  local all = { ["/_watch"] = { get = {
    operationId = "watch", summary = "Follow views", parameters = { ACTORS },
    responses = responses('Events of the form {"actor", "view"}.', { ["text/event-stream"] = { schema = STRING } }, {}),
  } } }
  for _, def in ipairs(registry.all()) do
    local base = "/" .. def.name .. "/{name}"
    for method in pairs(def.public or {}) do
      all[base .. "/" .. method] = { post = call_operation(def, method),
        get = def.readers and def.readers[method] and read_operation(def, method) }
    end
    local view_type = def.view_type and signature.parse_view(def.view_type)
    all[base] = def.view and { get = {
      operationId = def.name .. ".view", tags = { def.name }, summary = "Read the view", parameters = { NAME },
      responses = responses("The view.", result_content(view_type), { 500 }),
    } }
    add_lists(all, def)
  end
  return all
end

---@param config phub.gateway.config
---@return phub.gateway.response
return function(_, config)
  return response.json {
    openapi = "3.0.3", info = { title = "Actors", version = "1" }, servers = { { url = "." } }, paths = paths(),
    security = { { bearer = {} }, not config.secrets and json.object() or nil },
    components = {
      schemas = { Error = ERROR, Page = PAGE }, securitySchemes = { bearer = { type = "http", scheme = "bearer" } },
    },
  }
end
