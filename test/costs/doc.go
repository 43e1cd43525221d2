// Package costs tests that a command costs what Redis's manual says it costs.
//
// Its tests run the data commands on a shard in Pebble, at two sizes, and count the records that they visit and the
// bytes that they log. They do not measure time.
//
// # Concurrency
//
// None: each test has its own shard.
package costs
