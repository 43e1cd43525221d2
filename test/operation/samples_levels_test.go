package operation

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/test/harness"
)

// checkSampleLevel11 checks a stream's idempotency setting and released entry, and what cross-shard scripts have moved
// from a list to a sorted set.
func checkSampleLevel11(t *testing.T, conn *client.Conn) {
	t.Helper()
	wantReply(t, conn, []string{"2"}, "XLEN", "orders")
	info := flatten(harness.Do(t, conn, "XINFO", "STREAM", "orders"))
	if i := slices.Index(info, "idmp-maxsize"); i < 0 || info[i+1] != "77" {
		t.Errorf("XINFO STREAM: got %q, want idmp-maxsize 77", info)
	}
	var owners []string
	for _, pending := range harness.Do(t, conn, "XPENDING", "orders", "packers", "-", "+", 9).Elems {
		owners = append(owners, pending.Elems[1].Text())
	}
	if want := []string{"", "p1"}; !slices.Equal(owners, want) {
		t.Errorf("owners of the pending entries: got %q, want %q", owners, want)
	}
	var jobs []string
	for i := range 3000 {
		jobs = append(jobs, strconv.Itoa(i))
	}
	wantReply(t, conn, jobs[:500], "ZRANGE", "active", 0, -1)
	wantReply(t, conn, jobs[500:], "LRANGE", "waiting", 0, -1)
}

// checkSampleLevel12 checks JSON documents, search indexes, and a sorted set after a range removal.
func checkSampleLevel12(t *testing.T, conn *client.Conn) {
	t.Helper()
	wantReply(t, conn, []string{`{"title":"walking river 7","genre":"g2","year":1007}`}, "JSON.GET", "book:7")
	var rows []string
	for i := range 2000 {
		id := i
		if i == 1500 {
			id += 5 // by JSON.NUMINCRBY
		}
		rows = append(rows, fmt.Sprintf(`{"id":%d,"name":"Zoë %d","big":%d}`, id, i, 1<<53+i))
	}
	wantReply(t, conn, []string{`{"rows":[` + strings.Join(rows, ",") + "]}"}, "JSON.GET", "table")

	wantReply(t, conn, []string{"2000"}, "FT.SEARCH", "books", "walked", "LIMIT", 0, 0)
	wantReply(t, conn, []string{"19"}, "FT.SEARCH", "library", "@genre:{g0} @year:[1000 1099]", "LIMIT", 0, 0) // an alias
	wantReply(t, conn, []string{"4"}, "FT.SEARCH", "points", "@at:[5 10 3 km]", "LIMIT", 0, 0)
	vector, _ := binary.Append(nil, binary.LittleEndian, []float32{1234, 1234 % 7, 0, 1}) // fails only for other types
	wantReply(t, conn, []string{"1", "point:1234"},
		"FT.SEARCH", "points", "*=>[KNN 1 @v $q EF_RUNTIME 200]", "PARAMS", 2, "q", vector, "NOCONTENT", "DIALECT", 2)

	wantReply(t, conn, []string{"120000"}, "ZCARD", "{trim}ranks")
	wantReply(t, conn, []string{"0"}, "ZCOUNT", "{trim}ranks", 0, 119999)
	wantReply(t, conn, []string{"5"}, "ZRANK", "{trim}ranks", 120005)
}

// checkSampleLevel13 checks an index with Unicode text rules and FLOAT16 vectors, and a write with a sequence of ids.
func checkSampleLevel13(t *testing.T, conn *client.Conn) {
	t.Helper()
	wantReply(t, conn, []string{"100"}, "FT.SEARCH", "quotes", "harbor", "LIMIT", 0, 0)
	const vector = "\xd0\x54\x00\x3c" // 77 and 1
	wantReply(t, conn, []string{"1", "quote:77"},
		"FT.SEARCH", "quotes", "*=>[KNN 1 @v $q]", "PARAMS", 2, "q", vector, "NOCONTENT", "DIALECT", 2)
	wantReply(t, conn, []string{"3"}, "GET", "sequenced")
}

// checkSampleLevel15 checks paged strings, a sparse bitmap, and a count of keys that was saved before some were deleted.
func checkSampleLevel15(t *testing.T, conn *client.Conn) {
	t.Helper()
	harness.Do(t, conn, "SELECT", 5)
	data := make([]byte, 80*256)
	for i := range data {
		data[i] = byte(i)
	}
	text := string(data)
	wantReply(t, conn, []string{text + "tail", text[:9000] + "patch" + text[9005:], text},
		"MGET", "appended", "patched", "renewed")
	wantReply(t, conn, []string{sampleExpiry}, "PEXPIRETIME", "renewed")
	wantReply(t, conn, []string{"3"}, "BITCOUNT", "sparse")
	wantReply(t, conn, []string{"5000001"}, "STRLEN", "sparse")
	for _, bit := range []int{7, 2_000_000, 40_000_001} {
		wantReply(t, conn, []string{"1"}, "GETBIT", "sparse", bit)
	}
	keys := harness.Do(t, conn, "DBSIZE").Int
	if keys != 2904 {
		t.Errorf("DBSIZE: got %d, want 2904", keys)
	}
}

// checkSampleLevel16 checks Bloom filters, hashes that are packed beyond 1 KiB, and a large collection of each type.
func checkSampleLevel16(t *testing.T, conn *client.Conn) {
	t.Helper()
	harness.Do(t, conn, "SELECT", 6)
	var items, scores, fields []string
	var arguments []any
	byScore := make([]string, 3001)
	for i := range 3000 {
		item, score := fmt.Sprint("item ", i), i*7919%3001
		items, arguments = append(items, item), append(arguments, item)
		scores, byScore[score] = append(scores, item, strconv.Itoa(score)), item
	}
	for i := range 30 {
		fields = append(fields, fmt.Sprint("f", i), strings.Repeat(fmt.Sprintf("%03d", i), 30))
	}
	present, absent := slices.Repeat([]string{"1"}, len(items)), slices.Repeat([]string{"0"}, 20)
	wantReply(t, conn, present, append([]any{"BF.MEXISTS", "grown"}, arguments...)...)
	wantReply(t, conn, slices.Concat(present[:20], absent), append([]any{"BF.MEXISTS", "sparse"}, arguments[:40]...)...)
	wantUnordered(t, conn, 2, fields, "HGETALL", "packed")
	wantUnordered(t, conn, 2, fields, "HGETALL", "unpacked")
	wantUnordered(t, conn, 2, scores, "HGETALL", "hash")
	wantReply(t, conn, items, "LRANGE", "list", 0, -1)
	wantReply(t, conn, items[2000:2001], "LINDEX", "list", 2000)
	wantUnordered(t, conn, 1, items, "SMEMBERS", "set")
	wantReply(t, conn, present[:1], "SISMEMBER", "set", items[7])
	ranked := slices.DeleteFunc(byScore, func(item string) bool { return item == "" })
	wantReply(t, conn, ranked, "ZRANGE", "zset", 0, -1)
	wantReply(t, conn, scores[11:12], "ZSCORE", "zset", items[5])
}
