// Package bulkload writes JSON or CSV records into a cluster, each under a key that one of its fields names, and
// can check afterwards that they are there. It implements `katakv load`.
//
//	text, _, err := bulkload.Text(file, "") // converts UTF-16 to UTF-8, and removes byte-order marks
//	progress, err := bulkload.Write(ctx, text, bulkload.Config{Addrs: addrs, Key: "name", Prefix: "pkg:"})
//	report, err := bulkload.Verify(ctx, text, bulkload.Config{Addrs: addrs, Key: "name", Prefix: "pkg:"})
//
// The beginning of the stream shows which of these formats it has:
//
//	records   an object on each line. The value is the line, byte for byte, without the line end
//	list      [{...}, {...}], or objects that span lines. The value is the object, on one line
//	listing   the output of GET /v1/kv. Each record gets its own key and value back, whatever bytes they are. The
//	          stream is a listing if its first record has exactly a listing's fields, and Key is empty or "key"
//	CSV       any other text. The header is the row that names Key. The value is a JSON object of the cells, as strings
//
// With [Config].Hash, the fields of a record are stored as a hash instead. With [Config].Document, the value is
// stored as a JSON document.
//
// # Guarantees
//
//   - Every record before [Progress].Position has been acknowledged, or was bad and skipped. A later [Write] that
//     begins there loses nothing, whatever ended the first one.
//   - A failed write is sent again, to the next address, until it is acknowledged. This is safe even if its outcome is
//     unknown, since writing the same record twice changes nothing. After [Config].GiveUpAfter without any success,
//     Write returns the last error.
//   - Lines with the same key go through the same connection, in their order, so the last of them wins. There is one
//     exception: a write of unknown outcome may take effect late, after that of a later line. To be certain, give each
//     record its own key; [Verify] needs that in any case.
//   - A line that is no record, or no UTF-8, ends the run with its number ([*LineError]). With SkipBad it is counted
//     instead.
//   - If a listing or a list is cut off, all records that are there are written, and the run ends with [ErrIncomplete].
//   - Memory is bounded by the connections, the pipeline, the longest record and the keys that are remembered to find
//     duplicates, however long the stream is.
//
// The caller opens the input and shows the progress. A [Checkpoint] keeps the position between runs.
//
// # Concurrency
//
// [Write] and [Verify] block until their goroutines have ended, and may be called from any goroutine.
//
//	goroutine   owner         receives                                   ends
//	reader      distributor   the stream                                 at its end, or at the first fatal error
//	worker      distributor   batches, over a channel that holds two     when the channel is closed, or with the reader
//	reporter    distributor   ticks                                      with the reader
//
// When servers are slower than the stream, the channels are full and the reader waits. [Config].OnProgress is called by
// one goroutine at a time.
package bulkload
