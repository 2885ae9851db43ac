-- Calls a function of node/init.lua on a simulated node.
return function(node, name, ...)
  return node:run(function(...)
    return require "phub".process.undisturbed(require "spec.plain.node"[name], ...)
  end, ...)
end
