return require "phub.app.http" -- the public name
