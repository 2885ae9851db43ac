return require "phub.app.actor.hidden_types" -- stored child specs have this file's name, so it stays for ever
