package localcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// pollInterval is short compared with an election, and long compared with the start of a process.
	pollInterval = 20 * time.Millisecond

	// askTimeout limits one request to a node, which may be paused.
	askTimeout = 2 * time.Second
)

// WaitAnswering waits until the node answers on its peer port. It fails if the process ends.
func (n *Node) WaitAnswering(ctx context.Context) error {
	return n.poll(ctx, func(ctx context.Context) error {
		answer, err := n.cluster.client.Ask(ctx, n.Peer, &wire.NodeStatusRequest{})
		if err != nil {
			return err
		}
		return n.checkIdentity(answer)
	})
}

// checkIdentity returns an error unless a status reply comes from this node. A node of another cluster may have taken
// the peer port first. This node's process then exits, and the other node's reply must not count as a successful start.
func (n *Node) checkIdentity(answer wire.Message) error {
	status, ok := answer.(*wire.NodeStatus)
	if !ok || status.Addresses != n.Addresses {
		return fmt.Errorf("node %d: another node answers at its peer address %s", n.ID, n.Peer)
	}
	return nil
}

// WaitReady waits until the node's replicas have leaders and the latest writes. It fails if the process ends.
func (n *Node) WaitReady(ctx context.Context) error { return n.poll(ctx, n.Ready) }

// Ready asks the node once whether it is ready, and returns the reason if it is not. A drained node counts as ready.
func (n *Node) Ready(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/readyz", http.NoBody)
	if err != nil {
		return err
	}
	response, err := n.cluster.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		_, err = io.Copy(io.Discard, response.Body) // so that the connection can be reused
		return err
	}
	if err := adminapi.ResponseError(response); adminapi.DetailOf(err) != adminapi.DetailDrained {
		return fmt.Errorf("node %d is not ready: %w", n.ID, err)
	}
	return nil
}

// WaitReady waits until every running node is ready.
func (c *Cluster) WaitReady(ctx context.Context) error {
	for _, n := range c.Nodes {
		if !n.Running() {
			continue
		}
		if err := n.WaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// poll repeats try until it succeeds, ctx ends, or the node's process ends.
func (n *Node) poll(ctx context.Context, try func(context.Context) error) error {
	p := n.lastProcess()
	if p == nil {
		return fmt.Errorf("node %d is not running", n.ID)
	}
	for {
		attempt, cancel := context.WithTimeout(ctx, askTimeout)
		err := try(attempt)
		cancel()
		if err == nil {
			return nil
		}
		select {
		case <-p.done:
			return n.exitError(p)
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(pollInterval):
		}
	}
}
