-- The program of the directories in this folder, which simulated nodes of release 0.9.0 have written with write.lua.
-- Do not change these files.
--
-- caches/, horizons/, marks/  As in the samples of 0.8.0.
-- The other folders           A hub without a quorum strategy: see books.lua.
return dofile "spec/app/samples/cluster-0.8.0/init.lua"
