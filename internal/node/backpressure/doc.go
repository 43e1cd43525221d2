// Package backpressure decides how long a node delays its clients' writes while state engines lag behind them. A
// connection that waits is not read, so a writer that is too fast just gets slower, and no core has to wait for its
// engine.
//
// The permitted rate falls exponentially with the [engine.Pressure], so the pressure settles wherever that rate is what
// the disks sustain. Waiting batches share the rate equally: a small write passes a bulk load almost at once.
//
// # Concurrency
//
// None: the caller locks a [Pacer].
package backpressure
