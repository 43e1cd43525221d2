// Package spool keeps large encoded replies until their clients have read them: in memory up to a budget, and beyond
// that in a temporary file.
//
// A long read passes its elements to a [Writer] as fast as it can read them, so its snapshot and its turn do not depend
// on the client. The finished reply is offered under an id. The [Outbox] of the client's connection claims it at once,
// page by page if it is on another node, and sends it at the client's pace. See docs/decisions/0090-large-reads.md.
//
// # Concurrency
//
// A [Spool] is safe for concurrent use, and its locks are leaf locks. A Writer or an Outbox belongs to one goroutine at
// a time. Their methods may wait for the disk or for other nodes. A goroutine from [Config.Go] answers each request
// for a page.
package spool
