return require "phub.app.limits.limiter" -- stored child specs have this file's name, so it stays for ever
