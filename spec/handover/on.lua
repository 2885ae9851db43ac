-- Calls a function of application.lua on a simulated node.
return function(node, name, ...)
  return node:run(function(...) return require "spec.handover.application"[name](...) end, ...)
end
