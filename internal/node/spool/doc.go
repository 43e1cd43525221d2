// Package spool keeps large encoded replies until their clients have read them: in memory up to a budget, and beyond
// that in a temporary file.
//
// A long read passes its elements to a [Writer] as fast as it can read them, so its snapshot and its turn do not depend
// on the client. The finished reply is offered under an id. The [Outbox] of the client's connection claims it at once,
// page by page if it is on another node, and sends it at the client's pace. The whole reply is fetched before any of it
// is sent, so the read can be repeated if the other node fails.
//
// # Design
//
// A reply in memory takes 72 bytes for each value, so a few readers could fill a small node. A limit on the elements
// read would not prevent that, and would refuse commands that keep almost nothing. Instead, a command charges memory to
// its meter before it allocates it. A read begins with a small allowance. If that is too little, it starts again as a
// long read, of which few run at a time. Reads in transactions and scripts are not streamed. RENAME to another slot
// cannot avoid a copy either: splits and snapshots handle a slot as ranges of keys, and would separate a record from
// its elements.
//
// Reading the snapshot at the client's pace would pin flushed memtables, so slow clients would block others. The price
// of the spool is that a large reply may be written to the disks of two nodes. katakv_spool_bytes should not stay high.
//
// # Concurrency
//
// A [Spool] is safe for concurrent use, and its locks are leaf locks. A Writer or an Outbox belongs to one goroutine at
// a time. Their methods may wait for the disk or for other nodes. A goroutine from [Config.Go] answers each request
// for a page.
package spool
