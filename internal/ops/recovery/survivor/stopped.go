package survivor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/ops/recovery"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/raft/wire"
)

// probeTimeout is how long a node that the plan removes gets to respond.
const probeTimeout = 2 * time.Second

// CheckStopped probes the nodes that a recovery plan gives up, and returns an error if one is still running: it may
// have newer data than the survivors, and could continue to serve the old cluster. A node that does not respond counts
// as stopped. A failed TLS handshake is an error, because the server that listens there may be that node.
func CheckStopped(ctx context.Context, dial transport.DialFunc, plan *recovery.Plan) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	errs := make([]error, len(plan.GivenUp))
	var probes sync.WaitGroup
	for i, n := range plan.GivenUp {
		probes.Go(func() {
			answer, err := transport.Client{Dial: dial}.Ask(ctx, n.Addresses.Peer, &wire.NodeStatusRequest{})
			status, ok := answer.(*wire.NodeStatus)
			if handshake, listening := errors.AsType[*tlsconfig.Error](err); listening {
				errs[i] = fmt.Errorf("node %v would be removed, but the server at %s cannot be identified: %w",
					n.ID, n.Addresses.Peer, handshake)
			} else if err == nil && ok && status.Cluster == plan.Old && status.Node == n.ID {
				errs[i] = fmt.Errorf("node %v would be removed, but is still running at %s: "+
					"stop it and inspect its data directory, too", n.ID, n.Addresses.Peer)
			}
		})
	}
	probes.Wait()
	return errors.Join(errs...)
}
