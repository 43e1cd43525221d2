package server_test

import (
	"testing"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
)

const moduleList = `[{"name": "ReJSON" "ver": :80800 "path": "" "args": []} {"name": "bf" "ver": :80800 "path": "" "args": []} {"name": "search" "ver": :80800 "path": "" "args": []}]`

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
