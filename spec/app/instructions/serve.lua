-- The command `phub` in interpreter.c.
local code = require "phub.command".main(arg)
if code then os.exit(code) end
