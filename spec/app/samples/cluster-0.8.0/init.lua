-- The program of the directories in this folder, which simulated nodes of release 0.8.0 have written with write.lua.
-- Do not change these files.
--
-- caches/, horizons/  As in the samples of 0.7.0.
-- marks/              Three nodes with the marks of an unfinished restore. Nodes 1 and 2 have stored the backup, in
--                     which each booth has sold one ticket. Node 3 has failed to load it.
return dofile "spec/app/samples/cluster-0.7.0/init.lua"
