-- Tells whether a printed test still fits its application. A step that is refused may show a correction, such as a
-- stricter signature. One that cannot be made as it was written shows nothing, and must not let the test pass.
local signature = require "phub.internal.signature"
local sorted_keys = require "phub.internal.sorted_keys"

local fit = {}

local BAD_REQUEST, FORBIDDEN = 400, 403
local ADVICE = ": adapt the step and `params`, or run phub simulate again"

local function add_names(names, shape, prefix)
  if shape.element then add_names(names, shape.element, prefix) end
  for _, field in ipairs(shape.fields or {}) do
    names[prefix .. field.name] = true
    add_names(names, field.shape, prefix .. field.name .. ".")
  end
  return names
end

--- The names of the parameters and their fields, such as "card card.rank card.suit".
---@param text string?  a signature
---@return string?
local function names_in(text)
  return text and table.concat(sorted_keys(add_names({}, { fields = signature.parse(text) }, "")), " ")
end

--- The first step with an invented answer. The last does not count, since a correction may let it reach a request.
---@param run phub.simulation.run  of Run.play
---@return integer?
local function early_invention(run)
  if run.invented_at and run.invented_at < #run.script.steps then return run.invented_at end
end

--- Records the names of the parameters in the run's script. References that have found no reply become plain values.
---@param run phub.simulation.run  of Run.play
function fit.record(run)
  run.script.invented_at = early_invention(run)
  run.script.params = {}
  for method, text in pairs(run.signatures) do run.script.params[method] = names_in(text) end
  for _, reference in ipairs(run.record.lost) do reference.container[reference.key] = reference.value end
end

---@param run phub.simulation.run  of Run.play
---@return string? problem
function fit.check(run)
  if not run.script.params then return nil end
  for number, step in ipairs(run.script.steps) do
    local method = step.method and step.type .. "." .. step.method
    local former, present = run.script.params[method], names_in(run.signatures[method])
    if former and not present then
      return ("step %d no longer fits, because %s cannot be called any more%s"):format(number, method, ADVICE)
    end
    if former and former ~= present and run.record.statuses[step.id] == BAD_REQUEST then
      local text = "step %d no longer fits, because the parameters of %s are now '%s'%s"
      return text:format(number, method, present, ADVICE)
    end
    local lacks_claims = step.user and not run.rules.claims[step.user]
    if lacks_claims and run.record.statuses[step.id] == FORBIDDEN then
      local text = "step %d no longer fits, because %s is not among the `users` of the rules%s"
      return text:format(number, step.user, ADVICE)
    end
  end
  local invented_at = early_invention(run)
  if invented_at and invented_at < (run.script.invented_at or math.huge) then
    local text = "step %d no longer fits, because it gets an invented answer: give `%s` in the rules file"
    return text:format(math.max(invented_at, 1), run.services.invented)
  end
  for _, reference in ipairs(run.record.lost) do
    if reference.is_misfit then
      return ("a step no longer fits, because the reply to the step with id %d has no '%s'%s"):format(
        reference.reply_of, reference.path, ADVICE)
    end
  end
end

return fit
