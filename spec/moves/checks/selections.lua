-- A selector lists each matching child once, wherever it is on its way, and no other child.
local selections = {}

local function matches(child, selector)
  if child.hub ~= "main" then return false end
  if selector.tag then return not child.static end
  return child.id:sub(1, #selector.prefix) == selector.prefix
end

local function check_list(history, selection)
  local child = history.child
  local count = selection.result[child.id] or 0
  local expected = matches(child, selection.selector) and 1 or 0
  local may_be_stopped = history.find(history.stop, function(stop) return stop.at <= selection.ended end)
  if count > expected or (count < expected and not may_be_stopped) then
    history.fail("select-list", selection, "lists %s %d times", child.id, count)
  end
end

function selections.check_child(history)
  for _, selection in ipairs(history.select) do
    if selection.result then
      check_list(history, selection)
    elseif not history:was_leaving(selection.node, selection.ended or math.huge) then
      history.fail("select-result", selection, "fails with %s", selection.code)
    end
  end
end

return selections
