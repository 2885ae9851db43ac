return require "phub.app.gateway" -- the public name
