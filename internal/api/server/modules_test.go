package server_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/rdb"
)

const moduleList = `[{"name": "ReJSON" "ver": :80800 "path": "" "args": []} {"name": "bf" "ver": :80800 "path": "" "args": []} {"name": "search" "ver": :80800 "path": "" "args": []}]`

// During a rolling upgrade, clients must not detect a module that older nodes lack.
func TestModulesWaitForTheFeatureLevel(t *testing.T) {
	n := startNode(t, router.Forward, func(_ *server.Config, b *fakeBackend) { b.topo.Map.FeatureLevel = 11 })
	c := connect(t, n.address())
	runSteps(t, c, []step{{"MODULE LIST", "[]"}, {"INFO modules", `"# Modules\r\n"`}})
	for _, line := range []string{"JSON.SET k $ 1", "JSON.TYPE k", "JSON.MGET a b $", "JSON.DEBUG MEMORY k", "FT._LIST", "FT.CURSOR DEL i 1"} {
		if got := c.do(strings.Fields(line)...); !strings.Contains(got, "needs feature level 12") {
			t.Errorf("%s: got %s", line, got)
		}
	}
}

func TestFiltersWaitForTheFeatureLevel(t *testing.T) {
	n := startNode(t, router.Forward, func(_ *server.Config, b *fakeBackend) { b.topo.Map.FeatureLevel = 15 })
	c := connect(t, n.address())
	if got := c.do("MODULE", "LIST"); strings.Contains(got, `"bf"`) {
		t.Errorf("got the modules %s", got)
	}
	payload := string(new(rdb.Encoder).Module(rdb.FilterModule, 4).Payload())
	for _, args := range [][]string{{"BF.ADD", "k", "x"}, {"BF.EXISTS", "k", "x"}, {"RESTORE", "k", "0", payload}} {
		if got := c.do(args...); !strings.Contains(got, "needs feature level 16") {
			t.Errorf("%s: got %s", args[0], got)
		}
	}
}

func TestWritesOfSearchClientsAreRetried(t *testing.T) {
	var backend *fakeBackend
	c := connect(t, startNode(t, router.Forward, func(_ *server.Config, b *fakeBackend) { backend = b }).address())
	for _, searched := range []bool{false, true} {
		c.do("HSET", "k", "f", "v")
		if got := backend.worker.Load(); got != searched {
			t.Errorf("the router may add request ids: %v, want %v", got, searched)
		}
		c.send(encode("FT._LIST"))
		_, _ = c.receive() // this node has no search service
	}
}
