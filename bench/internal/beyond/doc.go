// Package beyond compares KataKV with Kvrocks on data that exceeds memory. `make bench-beyond` runs it.
//
// A trial starts one server or cluster, each process in a memory control group. It loads one data set, and runs the
// set's workloads. Each first waits until the server's compactions have ended. Each round repeats all trials, in
// another order of the servers. The summary has the median and the worst workload.
//
// # Disks
//
//	fast       the directory [Options.Dir]
//	slow       a disk of package slowdisk in that directory, with [Options.Delay] for each read
//	undelayed  the same disk and data without the delay, which shows the overhead of FUSE
//
// The delay is off while compactions settle, and during the load unless [Options.DelayLoad] is set.
//
// # Columns
//
//	ops/s        successful operations; a script, or a write with its trim or pop, is one operation
//	ratio        ops/s relative to the row's fastest Kvrocks configuration in the same round, or to the first server
//	             if no Kvrocks runs
//	reads/op     reads of the slow disk for each operation, including those of compactions
//	of fio       those reads in a second, relative to what fio gets from the same files with 50 reads under way
//	p99.9        from sending a pipeline to the reply of an operation in it
//	hot p99      of one more connection, which sends INCR and GET of one key every 10 ms: the slower of the two
//	errors       error replies, and null or empty replies, since all data that is read was loaded before
//	disk         allocated bytes of the data directory at the end of the row
//	write amp.   bytes that the process wrote to disk during the row, divided by the argument bytes of write commands
//	peak RSS     the largest resident set during the row; the page cache fills the rest of the limit
//	stalls       the increase of katakv_state_write_stalls_total
//	core reads   the increase of katakv_state_core_disk_reads_total
//	elections    the increase of katakv_replica_elections_total
//
// With [Options.Nodes] above one, disk and peak RSS are those of the largest node, write amp. is the mean, and the
// last three columns are sums.
//
// The row "total" covers a whole trial, and is taken after its last compactions. It has the settled disk use, and a
// write amplification that includes those compactions.
//
// # Concurrency
//
// [Run] blocks. A workload has one goroutine for each connection, and a server has one that waits for its exit.
package beyond
