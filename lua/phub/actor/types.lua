return require "phub.app.actor.types" -- stored child specs have this file's name, so it stays for ever
