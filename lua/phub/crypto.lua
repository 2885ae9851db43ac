return require "phub.app.crypto" -- the public name
