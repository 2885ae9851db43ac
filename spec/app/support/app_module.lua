-- Requires a private module of the application layer, such as "once", in code that also runs on nodes of 0.9.0.
local prefix = package.searchpath("phub.app", package.path) and "phub.app." or "phub."

return function(name) return (require(prefix .. name)) end
