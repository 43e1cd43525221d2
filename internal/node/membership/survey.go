package membership

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/raft/wire"
)

// processName is [wire.NodeStatus.Process]. It is the same before and after the node has opened its data.
var processName = rand.Text()

// surveyor sends the requests of package bootstrap to the nodes of a peer list.
type surveyor struct {
	client transport.Client
	logger *slog.Logger
	warned sync.Map // the peer addresses that were logged as ambiguous
}

// within returns a [bootstrap.Ask] with a timeout for each round of requests.
func (s *surveyor) within(timeout time.Duration) bootstrap.Ask {
	return func(ctx context.Context, peers []string, requests []wire.Message) ([]wire.Message, []error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return transport.AskEach(ctx, peers, requests, s.ask)
	}
}

// ask sends one request. That for a status goes to all addresses of the peer's name.
func (s *surveyor) ask(ctx context.Context, peer string, request wire.Message) (wire.Message, error) {
	if _, ok := request.(*wire.NodeStatusRequest); !ok {
		return s.client.Ask(ctx, peer, request)
	}
	found, err := s.client.AskStatuses(ctx, peer)
	if err != nil {
		return nil, err
	}
	status, err := bootstrap.Identify(peer, found.Statuses)
	if err != nil || found.Rejected > 0 {
		s.warnOnce(peer, found)
	}
	return status, err
}

func (s *surveyor) warnOnce(peer string, found transport.Responders) {
	_, warned := s.warned.LoadOrStore(peer, true)
	if !warned {
		s.logger.Warn("a peer's name leads to several nodes, as when two deployments share a network: give this "+
			"deployment's nodes unique names, and never share its cluster secret",
			"peer", peer, "addresses", fmt.Sprint(found.IPs))
	}
}

// askMember returns the status of the node at an address. If the name leads to several, it prefers a member of cluster.
func askMember(
	ctx context.Context, client transport.Client, address string, cluster katakv.ClusterID,
) (*wire.NodeStatus, error) {
	found, err := client.AskStatuses(ctx, address)
	if err != nil {
		return nil, err
	}
	for _, status := range found.Statuses {
		if status.Cluster == cluster {
			return status, nil
		}
	}
	return found.Statuses[0], nil
}
