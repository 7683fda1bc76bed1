# The heartbeats of the default number of shards would take all of the emulated core.
services:
  ingester-1: &ingester
    environment: {RINGWOOD_SHARDS: "1"}
  ingester-2: *ingester
  ingester-3: *ingester
