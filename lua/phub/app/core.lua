-- The binding for the application layer: the functions of lua/src/app, and behind them those of phub.core.
-- An assignment to any other field changes phub.core.
return require "phub.core".app
