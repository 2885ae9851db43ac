-- The old name of phub.internal.signature, which gateway/lists.lua still uses.
return require "phub.internal.signature"
