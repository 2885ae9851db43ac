return require "phub.app.actor" -- the public name
