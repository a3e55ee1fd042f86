#!/usr/bin/env node
// Runs `holdfast bridge zookeeper [HOST:PORT]` (../guides/migrating.md#zookeeper).
process.argv.splice(2, 0, "bridge", "zookeeper");
await import("../../bin/holdfast.js");
