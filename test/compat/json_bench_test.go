package compat

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

var benchJSON = flag.Bool("bench-json", false, "run TestJSONBenchmark")

// benchRecordBytes is the size of each member of a benchDocument.
const benchRecordBytes = 100

// benchDocument returns an object of records. Their names are those that redis-benchmark makes of __rand_int__.
func benchDocument(bytes int) string {
	r, records := rand.New(rand.NewPCG(1, 1)), make([]string, bytes/benchRecordBytes)
	for i := range records {
		records[i] = fmt.Sprintf(`"%012d":{"name":"%016x","price":%d.25,"tags":["new","sale"],"stocked":true,"n":0}`,
			i, r.Uint64(), 100+r.IntN(900))
	}
	return "{" + strings.Join(records, ",") + "}"
}

// TestJSONBenchmark is `make bench-json`. It compares two commands on the same cluster, which take turns.
func TestJSONBenchmark(t *testing.T) {
	if !*benchJSON {
		t.Skip("needs -bench-json")
	}
	small, large := benchDocument(1000), benchDocument(1_000_000)
	increment := func(key, text string) string {
		return fmt.Sprintf("-r %d JSON.NUMINCRBY %s $.__rand_int__.n 1", len(text)/benchRecordBytes, key)
	}
	rows := [][3]string{
		{"JSON.SET / SET", "-r 10000 SET s:__rand_int__ " + small, "-r 10000 JSON.SET j:__rand_int__ $ " + small},
		{"JSON.GET / GET", "-r 10000 GET s:__rand_int__", "-r 10000 JSON.GET j:__rand_int__ $"},
		{"JSON.NUMINCRBY in 1 MB / 1 KB", increment("small", small), increment("large", large)},
	}
	for name := range strings.SplitSeq(*benchServers, ",") {
		t.Run(name, func(t *testing.T) {
			server, table := startBenchServer(t, name), ratioTable{logSums: make([]float64, 2)}
			client := redis.NewClient(&redis.Options{Addr: server.plain[0]})
			defer func() { _ = client.Close() }()
			if err := client.JSONMSet(t.Context(), "small", "$", small, "large", "$", large).Err(); err != nil {
				t.Fatal(err)
			}
			fmt.Print("| commands | baseline; CPU time | ratio (min to max); CPU time |\n| --- | --- | --- |\n")
			for _, row := range rows {
				for _, pipeline := range []int{1, 16} {
					table.addRow(fmt.Sprint(row[0], ", pipeline of ", pipeline), func(side int) sample {
						run := commandRow{requests: 16_000 + 2000*pipeline, args: fmt.Sprint("-P ", pipeline, " ", row[1+side])}
						return run.measure(t, server)
					})
				}
			}
		})
	}
}
