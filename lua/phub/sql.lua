return require "phub.app.sql" -- the public name
