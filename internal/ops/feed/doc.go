// Package feed reads the changes of all shards from a position on, and writes them to Redis streams.
//
//	r := feed.Reader{Query: query, Position: position}
//	more, err := r.Read(cluster, m, now)     // then r.Pages has the next changes
//
//	s := feed.NewStream(definition)
//	more, err := s.Step(cluster, m, now)     // adds the next changes to the stream
//
// # Guarantees
//
//   - A [Reader] misses nothing and reads nothing twice, whichever replicas answer, also while shards are split.
//   - A Reader refuses a position from a timeline that the cluster has abandoned. It confirms that by a strong read.
//   - A stream gets each change once, those of a shard in order, however many nodes write it at a time and wherever
//     they fail: it holds the position up to which it has the changes. See [cdc.FeedAppend].
//   - If changes are not kept any more or were undone, the stream says so in an entry.
//   - A stream never gets changes of the streams that the cluster fills.
//
// # Concurrency
//
// All types are plain data with one caller. They do nothing but ask a [Cluster].
package feed
