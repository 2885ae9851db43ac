-- The modules with groups of `make bench ONLY=breadth` that need the application layer.
return { "actors", "stored", "web", "commands", "clients" }
