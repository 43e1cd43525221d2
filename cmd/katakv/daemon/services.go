package daemon

import (
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/api/server/ft"
	"github.com/katakv/katakv/internal/api/watching"
	"github.com/katakv/katakv/internal/node"
)

// services are what the Redis ports and the HTTP port share.
type services struct {
	search  *ft.Service
	pauses  *dispatch.Pauses
	watches *watching.Hub
}

func newServices(n *node.Node, memory *config.Memory) services {
	return services{
		search: ft.New(n, n.Changes, n.Search, n.Activity, &n.Memory.Searches, memory.SearchBytes),
		pauses: dispatch.NewPauses(),
		watches: watching.NewHub(watching.Config{
			Topology: n.Topology, Ask: n.Ask, Reports: n.Invalidations, Memory: n.Memory,
			MemoryBytes: int(memory.SearchBytes),
		}),
	}
}

// newKV returns the key-value API of the HTTP port.
func (s services) newKV(n *node.Node, memory *config.Memory) *httpapi.API {
	return httpapi.New(httpapi.Config{
		Backend: n, Memory: n.Memory, FollowAge: n.Standby.FollowAge, Pauses: s.pauses, Pins: n.Pins,
		Activity: n.Activity, DrainedCut: n.Backups.DrainedCut, Search: s.search, MaxCommandBytes: memory.CommandBytes,
		Watches: s.watches,
	})
}
