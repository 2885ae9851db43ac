require "spec.sql.scripted".declare()
