// Package caches decides which keys the clients of a node may have in their own caches, and when they must forget them:
// the deciding part of CLIENT TRACKING.
//
//	leader's node                                  client's node
//	Reports  ── what was written, still leads ──>  Keys ── these have changed ──> client
//	   ^                                            │
//	   └──────────── wants reports ─────────────────┘
//
// Reports of a shard are numbered by its term and its log. So [Keys] notices when one is lost, when another node leads,
// and when a leader falls silent. Then it takes all keys of that shard for changed. Who reads a key of a shard without
// reports is told at once that it has changed.
//
// A key is tracked after it was read. The latest reports of each shard are kept, and tell whether the key was written
// in the meantime, or after the state of the stale replica that answered.
//
// What it promises: once a write is acknowledged, no cache has an older value for longer than [Silence] and the time
// that a message takes.
//
// # Concurrency
//
// None: callers lock. The package is pure, so that the simulator runs it as nodes do.
package caches
