-- The application layer's part of the command `phub`. Every command loads this file, so it loads the rest on first use.

---@type phub.command.extension
return {
  subcommands = {
    { name = "new", before = "run", load = function() return require "phub.app.command.new" end },
    { name = "serve", before = "run", load = function() return require "phub.app.command.serve" end },
    { name = "simulate", before = "ready", load = function() return require "phub.app.command.simulate" end },
    { name = "check", before = "ready", load = function() return require "phub.app.command.check" end },
    { name = "types", before = "ready", load = function() return require "phub.app.command.types" end },
    { name = "abandon", before = "logs", load = function() return require "phub.app.command.abandon" end },
    { name = "history", before = "drain", only_reads = true,
      load = function() return require "phub.app.command.history" end },
    { name = "find", before = "profile", only_reads = true,
      load = function() return require "phub.app.command.find" end },
    { name = "each", before = "profile", load = function() return require "phub.app.command.each" end },
    { name = "index", before = "profile", load = function() return require "phub.app.command.index" end },
  },
  additions = {
    archive = function(own) return require "phub.app.command.archive"(own) end,
    call = function(own) return require "phub.app.command.call"(own) end,
    cast = function(own) return require "phub.app.command.cast"(own) end,
    console = function(own) return require "phub.app.command.console".extend(own) end,
    ps = function(own) return require "phub.app.command.ps".extend(own) end,
    restore = function(own) return require "phub.app.command.restore"(own) end,
    state = function(own) return require "phub.app.command.state"(own) end,
  },
  show_tasks = function(...) return require "phub.app.command.status".show_tasks(...) end,
  show_errors = function(...) return require "phub.app.command.status".show_errors(...) end,
  refine_children = function(...) return require "phub.app.command.ps".refine(...) end,
  show_child = function(...) return require "phub.app.command.why".show(...) end,
  is_suspended = function(...) return require "phub.app.command.why".is_suspended(...) end,
  send_method = function(...) return require "phub.app.command.base.method".send(...) end,
  state_actions = {
    migrate = { run = function(...) return require "phub.app.command.state.migrate"(...) end, least = 2, most = 2,
      hub = "actors" },
  },
  is_deleted = function(...) return require "phub.app.command.deleted"(...) end,
  rows_field = function(...) return require "phub.app.command.state.rows".field(...) end,
  row_changes = function(...) return require "phub.app.command.state.rows".changes(...) end,
  count_pending = function() return require "phub.app.command.restore.pending".new() end,
  console_views = function() return require "phub.app.command.console".views() end,
}
