-- The sections of `make bench` that need the application layer, in their order.
return {
  "once", "postgres", "gateway", "events", "live", "find", "websockets", "actor", "steady", "keys", "served",
  "everyday", "rows", "tasks", "failover", "observing", "tracing", "aged", "caches", "archive", "millions", "sizes",
  "latency", "casts",
}
