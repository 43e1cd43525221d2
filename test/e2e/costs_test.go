package e2e

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/bench"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/manual"
	"github.com/katakv/katakv/test/harness"
)

// costsFile holds what operations cost when somebody last looked.
const costsFile = "testdata/costs.txt"

const costsHeader = `# What the three nodes of a cluster allocate together for one operation: objects and bytes. TestCosts compares, and
#
#	go test ./test/e2e -run TestCosts -rewrite
#
# writes what they cost now.
`

// costShards is one because a shard in use sends heartbeats, however slowly operations come. With many shards, they would make an operation
// cost much more on a busy machine.
const costShards = 1

// costTolerance is how far figures may lie above the stored ones. Runs differ by 3 %, and by some more on a busy machine.
const costTolerance = 0.1

// objectSlack and byteSlack come on top, for reads, which allocate little: how many of them share it depends on how they arrive.
const objectSlack, byteSlack = 1, 64

// costPortions is in how many parts each load is measured.
const costPortions = 3

// costRepeats is how often a load is measured again that seems to cost too much: flushes and compactions may have run in all portions.
const costRepeats = 5

// cost is what one operation allocates on all nodes.
type cost struct {
	name    string
	objects float64
	bytes   float64
}

// TestCosts notices when an operation costs more than it did. It counts allocations, since they hardly depend on the machine and on
// what else it does; seconds do.
func TestCosts(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds")
	}
	t.Setenv("GODEBUG", "memprofilerate=0") // the nodes then report their totals without a profile, which is cheap
	c := harness.Start(t, localcluster.Options{Shards: costShards})
	var stored []cost
	if !*manual.Rewrite {
		stored = readCosts(t)
	}
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Cluster)
	}
	fill := bench.Config{Cluster: true, Connections: 8, Pipeline: 64, Keys: 50_000, ValueBytes: 128, Addrs: addrs, Duration: time.Second}
	if err := bench.Fill(t.Context(), fill); err != nil { // which also has buffers and caches reach their sizes
		t.Fatal(err)
	}
	var now strings.Builder
	now.WriteString(costsHeader)
	for i, load := range []struct {
		name            string
		pipeline, reads int
		operations      int64
	}{
		{"SET", 1, 0, 1_500},
		{"SET-in-a-pipeline-of-64", 64, 0, 24_000},
		{"GET", 1, 100, 12_000},
		{"GET-in-a-pipeline-of-64", 64, 100, 48_000},
	} {
		config := bench.Config{
			Cluster: true, Connections: 1, Pipeline: load.pipeline, ReadPercent: load.reads, Operations: load.operations, Keys: 10_000, ValueBytes: 128,
			Addrs: addrs,
		}
		got := measureCost(t, c, config)
		for again := 0; again < costRepeats && i < len(stored) && got.above(&stored[i]); again++ {
			got = got.least(measureCost(t, c, config))
		}
		got.name = load.name
		t.Logf("%s: %.1f objects, %.0f bytes", got.name, got.objects, got.bytes)
		fmt.Fprintf(&now, "%s %.1f %.0f\n", got.name, got.objects, got.bytes)
		if *manual.Rewrite {
			continue
		}
		if i >= len(stored) || stored[i].name != load.name {
			t.Fatalf("%s does not have %s in line %d: run go test ./test/e2e -run TestCosts -rewrite", costsFile, load.name, i+1)
		}
		got.compare(t, &stored[i])
	}
	if *manual.Rewrite {
		if err := os.WriteFile(costsFile, []byte(now.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// above reports whether an operation costs more than was stored.
func (c *cost) above(stored *cost) bool {
	return c.objects > stored.objects*(1+costTolerance)+objectSlack || c.bytes > stored.bytes*(1+costTolerance)+byteSlack
}

// compare fails the test if an operation costs more than was stored.
func (c *cost) compare(t *testing.T, stored *cost) {
	t.Helper()
	for _, figure := range []struct {
		name             string
		got, want, slack float64
	}{{"objects", c.objects, stored.objects, objectSlack}, {"bytes", c.bytes, stored.bytes, byteSlack}} {
		tolerated := costTolerance*figure.want + figure.slack
		switch {
		case figure.got > figure.want+tolerated:
			t.Errorf("%s allocates %.1f %s, more than the %.1f that are stored in test/e2e/%s. Find out what allocates: start a cluster by "+
				"katakv up, load it by katakv bench, and look at go tool pprof -sample_index=alloc_space http://127.0.0.1:7401/debug/pprof/allocs. "+
				"If it is worth its price, store the new figures: go test ./test/e2e -run TestCosts -rewrite",
				c.name, figure.got, figure.name, figure.want, costsFile)
		case figure.got < figure.want-tolerated:
			t.Logf("%s costs %.1f %s, fewer than the %.1f that are stored: keep it so by go test ./test/e2e -run TestCosts -rewrite",
				c.name, figure.got, figure.name, figure.want)
		}
	}
}

// measureCost returns what one operation allocates. It loads the cluster in portions, and leaves it idle after each for as long as the
// portion took. Idle nodes allocate too, for probes for example: that is subtracted, or slow operations would seem to cost more. Only the
// cheapest portion and the cheapest pause count, since in others a memtable may be flushed.
func measureCost(t *testing.T, c *localcluster.Cluster, config bench.Config) cost {
	t.Helper()
	config.Operations /= costPortions
	loaded := cost{objects: math.Inf(1), bytes: math.Inf(1)}
	idle := loaded
	before := allocations(t, c)
	for range costPortions {
		start := time.Now()
		result, err := bench.Run(t.Context(), config)
		if err != nil || result.Operations != config.Operations {
			t.Fatalf("got %+v, %v", result, err)
		}
		took := time.Since(start)
		afterLoad := allocations(t, c)
		time.Sleep(took) // real time: measures idle allocations for an equal duration
		afterPause := allocations(t, c)
		loaded, idle = loaded.least(afterLoad.minus(before)), idle.least(afterPause.minus(afterLoad))
		before = afterPause
	}
	all := loaded.minus(idle)
	return cost{objects: all.objects / float64(config.Operations), bytes: all.bytes / float64(config.Operations)}
}

// least returns the smaller of each figure.
func (c *cost) least(other cost) cost {
	return cost{objects: min(c.objects, other.objects), bytes: min(c.bytes, other.bytes)}
}

// minus returns the difference of each figure, but no less than zero.
func (c *cost) minus(other cost) cost {
	return cost{objects: max(c.objects-other.objects, 0), bytes: max(c.bytes-other.bytes, 0)}
}

// allocations returns what all nodes have allocated since they started.
func allocations(t *testing.T, c *localcluster.Cluster) cost {
	t.Helper()
	sum := cost{}
	for _, n := range c.Nodes {
		response, err := http.Get("http://" + n.HTTP + "/debug/pprof/allocs?debug=1")
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []struct {
			name string
			into *float64
		}{{"\n# Mallocs = ", &sum.objects}, {"\n# TotalAlloc = ", &sum.bytes}} {
			_, rest, _ := strings.Cut(string(text), want.name)
			var value float64
			if _, err := fmt.Sscan(rest, &value); err != nil {
				t.Fatalf("node %v tells no %q: %v", n.ID, strings.TrimSpace(want.name), err)
			}
			*want.into += value
		}
	}
	return sum
}

func readCosts(t *testing.T) []cost {
	t.Helper()
	text, err := os.ReadFile(costsFile)
	if err != nil {
		t.Fatal(err)
	}
	var costs []cost
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var c cost
		if _, err := fmt.Sscan(line, &c.name, &c.objects, &c.bytes); err != nil || min(c.objects, c.bytes) < 0 {
			t.Fatalf("%s: %q is not a name and two figures: %v", costsFile, line, err)
		}
		costs = append(costs, c)
	}
	return costs
}
