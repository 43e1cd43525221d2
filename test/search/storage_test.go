package search

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestIndexLargerThanMemory also checks that the index survives a kill without being rebuilt.
func TestIndexLargerThanMemory(t *testing.T) {
	const memory, dimensions, pipeline = config.MinMemoryBytes, 1024, 64
	const copies = 4 // of the vector in the index, which shortens the loading
	const documentBytes = copies * 4 * dimensions
	documents := 20 * pipeline
	if require.Full() {
		documents = 4 * memory / documentBytes
	}
	c := harness.Start(t, localcluster.Options{Nodes: 1, Replicas: 1, Shards: 4, ServeArgs: []string{"--memory", "384MiB"}})
	node := c.Nodes[0]
	conn, dir := harness.Dial(t, node.Plain), filepath.Join(node.Data, "state", "search")
	create := []any{"FT.CREATE", "large", "SCHEMA", "group", "TAG", "title", "TEXT"}
	for field := range copies {
		algorithm := []any{"FLAT", 6}
		if field == 0 { // building graphs takes memory too; this EF_RUNTIME makes the result exact
			algorithm = []any{"HNSW", 10, "EF_CONSTRUCTION", 16, "EF_RUNTIME", documents}
		}
		create = slices.Concat(create, []any{"v", "AS", fmt.Sprint("v", field), "VECTOR"}, algorithm,
			[]any{"TYPE", "FLOAT32", "DIM", dimensions, "DISTANCE_METRIC", "L2"})
	}
	harness.Do(t, conn, create...)
	vectorOf := func(i int) (v []byte) {
		random := rand.New(rand.NewPCG(uint64(i), 1))
		for v = make([]byte, 0, 4*dimensions); len(v) < cap(v); {
			v = binary.LittleEndian.AppendUint32(v, math.Float32bits(random.Float32()))
		}
		return v
	}
	for i := range documents {
		if err := conn.Send("HSET", harness.Key(i), "group", i%100, "title", fmt.Sprint("item number ", i), "v", vectorOf(i)); err != nil {
			t.Fatal(err)
		}
		if (i+1)%pipeline == 0 {
			if _, err := harness.Receive(conn, make([]int, pipeline), nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	check := func(when string) {
		for field := range copies {
			i := (documents - 1) * field / (copies - 1)
			reply := harness.Do(t, conn, "FT.SEARCH", "large", fmt.Sprintf("*=>[KNN 1 @v%d $v]", field), "PARAMS", 2, "v", vectorOf(i), "NOCONTENT",
				"TIMEOUT", 60_000, "DIALECT", 2)
			if len(reply.Elems) != 2 || reply.Elems[1].Text() != harness.Key(i) {
				t.Fatalf("%s: got %v, want %s", when, reply, harness.Key(i))
			}
		}
		harness.Eventually(t, func() error {
			if size := harness.DiskBytes(t, dir); size < int64(documents*documentBytes) {
				return fmt.Errorf("the index has %d bytes on disk", size)
			}
			return nil
		})
		peak := harness.Memory(t, node, "VmHWM")
		t.Logf("%s: %d MiB resident at most, %d MiB anonymous now, %d MiB of index files",
			when, peak>>20, harness.Memory(t, node, "RssAnon")>>20, harness.DiskBytes(t, dir)>>20)
		if peak > memory {
			t.Errorf("%s: %d MiB were resident, want at most %d", when, peak>>20, memory>>20)
		}
	}
	check("after loading")

	harness.KillAll(t, c)
	harness.StartAll(t, c)
	harness.WaitReady(t, c)
	conn = harness.Dial(t, node.Plain)
	info, fields := harness.DoIdempotent(t, conn, "FT.INFO", "large").Elems, map[string]string{}
	for pair := range slices.Chunk(info, 2) {
		fields[pair[0].Text()] = pair[1].Text()
	}
	if fields["indexing"] != "0" || fields["num_docs"] != strconv.Itoa(documents) {
		t.Errorf("after a kill: got %v, want all %d documents at once", fields, documents)
	}
	check("after a kill")
}
