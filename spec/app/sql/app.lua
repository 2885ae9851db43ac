require "spec.app.sql.scripted".declare()
