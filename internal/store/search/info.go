package search

import (
	"cmp"
	"strings"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// Info is FT.INFO. The caller sets the exported fields.
type Info struct {
	// Building means that some shard is still building the index. Once it is set, such a shard reports its number of
	// matching keys as its documents, because a low num_docs would make LangChain overwrite documents. Progress is from
	// 0 to 1.
	Building bool
	Progress float64
	// Cursors are those of this node, and IndexCursors those of them that belong to the index.
	Cursors, IndexCursors, MaxCursors int

	index                                               *schema.Index
	documents, failures, segments, bytes, pendingMerges int
	failedKey, failure                                  string
}

// counters are added up over all shards.
func (in *Info) counters() []*int {
	return []*int{&in.documents, &in.failures, &in.segments, &in.bytes, &in.pendingMerges}
}

func (*Info) encodeRound(*encoder) {}

// answer returns one shard's share of FT.INFO: the sums of its index segments' documents, bytes and indexing failures,
// one failed key as an example, and whether merges are pending. The client's node adds up the answers.
func (in *Info) answer(_ *decoder, view View) ([]byte, error) {
	if in.segments = len(view.Segments); view.MergesPending != nil && view.MergesPending() {
		in.pendingMerges = 1
	}
	for _, s := range view.Segments {
		in.documents += s.Documents()
		in.bytes += s.Size()
		if count, key, reason := s.Failures(); count > 0 {
			in.failures, in.failedKey, in.failure = in.failures+count, string(key), reason
		}
	}
	return in.encode(), nil
}

// AcceptsKeyCount reports whether a shard that is building the index should answer a message with [KeyCount].
func AcceptsKeyCount(message []byte) bool {
	d := newDecoder(message)
	return d.flag()
}

// KeyCount returns the answer of a shard that has so many keys of the index's type and prefixes.
func KeyCount(keys int) []byte { return (&Info{documents: keys}).encode() }

// encode returns a shard's answer to FT.INFO: its counters, in the order in which receive reads them, then a key that
// could not be indexed and the reason. Both are empty if there is none.
func (in *Info) encode() []byte {
	var e encoder
	for _, counter := range in.counters() {
		e.count(*counter)
	}
	e.bytes([]byte(in.failedKey))
	e.bytes([]byte(in.failure))
	return e
}

// receive adds up the shards' answers to FT.INFO, on the client's node. Of their indexing failures, it keeps the last
// one as the example. One round always suffices.
func (in *Info) receive(answers [][]byte) (done bool, err error) {
	for _, answer := range answers {
		d := newDecoder(answer)
		for _, counter := range in.counters() {
			*counter += d.count()
		}
		if key, reason := d.Bytes(), d.Bytes(); len(reason) > 0 {
			in.failedKey, in.failure = string(key), string(reason)
		}
		err = cmp.Or(err, d.err())
	}
	return true, err
}

// reply builds the reply of FT.INFO from the index definition and the sums of all shards. Up to stopwords_list it has
// the order of RediSearch 2.4, because node-redis 4 reads the elements by position. Statistics of Redis's own data
// structures are zero.
func (in *Info) reply(int) command.Reply {
	definition, size := in.index.Info(), command.DoubleReply(float64(in.bytes)/(1<<20))
	r := record{}.text("index_name", in.index.Name).
		with("index_options", definition.Options).
		with("index_definition", definition.Definition).
		with("attributes", definition.Attributes).
		count("num_docs", in.documents).
		count("max_doc_id", in.documents).
		count("num_terms", 0).
		count("num_records", 0).
		zeros("inverted_sz_mb vector_index_sz_mb").
		count("total_inverted_index_blocks", 0).
		zeros("offset_vectors_sz_mb doc_table_size_mb sortable_values_size_mb key_table_size_mb").
		zeros("records_per_doc_avg bytes_per_record_avg offsets_per_term_avg offset_bits_per_record_avg").
		count("hash_indexing_failures", in.failures).
		with("indexing", command.FlagReply(in.Building)).
		with("percent_indexed", command.DoubleReply(in.Progress)).
		with("gc_stats", record{}.zeros("bytes_collected total_ms_run total_cycles average_cycle_time_ms").
			zeros("last_run_time_ms gc_numeric_trees_missed gc_blocks_denied").reply()).
		with("cursor_stats", record{}.count("global_idle", in.Cursors).count("global_total", in.Cursors).
			count("index_capacity", in.MaxCursors).count("index_total", in.IndexCursors).reply())
	if in.index.Stopwords != nil {
		r = r.with("stopwords_list", definition.Stopwords)
	}
	return r.with("Index Errors", record{}.count("indexing failures", in.failures).
		text("last indexing error", cmp.Or(in.failure, "N/A")).
		text("last indexing error key", cmp.Or(in.failedKey, "N/A")).reply()).
		with("total_index_memory_sz_mb", size).
		zeros("tag_overhead_sz_mb text_overhead_sz_mb geoshapes_sz_mb total_indexing_time").
		count("number_of_uses", 0).
		count("cleaning", 0).
		count("segments", in.segments).
		count("pending_merges", in.pendingMerges).
		count("text_rules", int(in.index.TextRules)).reply()
}

func (r record) count(name string, n int) record { return r.with(name, command.IntReply(int64(n))) }
func (r record) text(name, value string) record {
	return r.with(name, command.BulkReply([]byte(value)))
}

func (r record) zeros(names string) record {
	for name := range strings.FieldsSeq(names) {
		r = r.with(name, command.DoubleReply(0))
	}
	return r
}
