// Package bench is a load generator for servers of the Redis protocol, both KataKV and Redis itself. It measures
// throughput, latencies, and the servers' CPU time per operation.
//
//	result, err := bench.Run(ctx, bench.Config{
//		Addrs: addrs, Cluster: true, Connections: 64, Pipeline: 16, ValueBytes: 128, Keys: 100_000,
//		Warmup: 2 * time.Second, Duration: 5 * time.Second, Proc: os.DirFS("/proc"), ServerPIDs: pids,
//	})
//
// [Fill] writes every key once and is usually called first. In cluster mode each worker has a connection to each node
// that leads slots, groups the commands of a round by node, and follows redirects. Otherwise each worker has one
// connection to one of the addresses.
//
// By default the load is a closed loop: a worker sends its next operations when the last ones are answered, so a slow
// server gets fewer requests. With [Config].Rate it is an open loop, like the load of many users: a fixed number of
// operations a second, however fast the server is.
//
// Servers of other protocols get the same load through a client in [Config].Exchange.
//
// Promises:
//
//   - An operation counts when its reply arrives within the measured time. With Config.WaitReplicas, the reply to WAIT
//     counts, if it confirms enough replicas.
//   - The keys and values of a run depend only on the seed.
//   - Errors never end a run; they are counted by their prefix. After a round without success a worker pauses, so that
//     a dead cluster is not overloaded and refusals do not count as throughput; with a rate it does not pause.
//   - CPU time is the kernel's count for the whole process, in units of 10 ms: over five seconds of a busy server that
//     is accurate to about one percent.
//
// Other packages start servers, and show results (cmd/katakv).
//
// # Concurrency
//
// [Run] and [Fill] return when all their goroutines have ended. They may be called from any goroutine, but concurrent
// runs disturb each other's measurements.
//
//	goroutine      owner   receives           ends
//	worker         run     nothing            at the end of the measured time, with the context, or out of work
//	interrupt      run     end of context     with the run
//
// Workers share the [topology], which has a lock, and the count of remaining operations. A [Histogram] belongs to one
// goroutine at a time.
package bench
