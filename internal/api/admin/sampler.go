package admin

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// watchInterval is how often the load of all nodes is polled while at least one client has /v1/watch open.
	watchInterval = time.Second

	// pollTimeout is how long a node may take to answer. It is shorter than the interval, so that one node that hangs
	// does not delay the others.
	pollTimeout = watchInterval * 3 / 4

	// maxRateInterval is the longest time between two readings from which a present rate can be computed.
	maxRateInterval = 5 * watchInterval
)

// peerClient sends requests to other nodes, signed with the token of the context ([authorizer.peerContext]). It keeps
// connections open while a client watches, and follows no redirects.
var peerClient = &http.Client{
	Transport:     &signingTransport{http.Transport{MaxIdleConnsPerHost: 2, IdleConnTimeout: 5 * watchInterval}},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// DialPeers sets how this process connects to the HTTP ports of other nodes. Call it before any [Server.Start].
func DialPeers(dial func(ctx context.Context, network, address string) (net.Conn, error)) {
	peerClient.Transport.(*signingTransport).DialContext = dial
}

// NodeLoad is the load of a node, as seen by the node that asked it.
type NodeLoad struct {
	Node katakv.NodeID `json:"node"`
	// Problem says why the load is not known. The other fields are then empty.
	Problem string `json:"problem,omitempty"`
	// Reads and Writes are missing until the node has answered twice.
	Reads  *Rate `json:"reads,omitempty"`
	Writes *Rate `json:"writes,omitempty"`
	// LagEntries is how many log entries the node's replicas have yet to apply, compared with the leaders. It is not
	// exact, since the nodes answer at slightly different times. LaggingReplicas is how many replicas lag.
	LagEntries      uint64             `json:"lagEntries"`
	LaggingReplicas int                `json:"laggingReplicas"`
	Data            *adminapi.DataInfo `json:"data,omitempty"`
}

// sampler asks all nodes for their load, at most once in watchInterval.
type sampler struct {
	peerOf func(*placement.Map, katakv.NodeID) peer
	// state holds the latest sample, and is a lock that a waiter can abandon. The goroutine that receives the sample
	// may replace it, and must send one back.
	state chan *sample
}

// sample has the answers of all nodes at one time.
type sample struct {
	at    time.Duration
	loads map[katakv.NodeID]*Load
	rows  []NodeLoad
}

func newSampler(peerOf func(*placement.Map, katakv.NodeID) peer) *sampler {
	s := &sampler{peerOf: peerOf, state: make(chan *sample, 1)}
	s.state <- &sample{at: -2 * maxRateInterval}
	return s
}

// rows returns the load of all nodes for /v1/watch. All watchers share one sample, so that more watchers cause no more
// requests. The first caller that finds it about a watchInterval old polls the nodes again, while the others wait.
func (s *sampler) rows(ctx context.Context, m *placement.Map) ([]NodeLoad, error) {
	var last *sample
	select {
	case last = <-s.state:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	// Watchers call once per interval, but with jitter. Without the margin, an early call would repeat the old sample.
	if clock.Monotonic()-last.at >= watchInterval*9/10 {
		last = s.pollNodes(ctx, m, last)
	}
	s.state <- last
	return last.rows, nil
}

// pollNodes fetches /v1/load from all nodes concurrently, and returns the next sample, with the rates since last. It
// continues if the client that triggered it disconnects, because other watchers may be waiting for the result. A node
// that fails, or whose address another node now has, gets a Problem in its row.
func (s *sampler) pollNodes(ctx context.Context, m *placement.Map, last *sample) *sample {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pollTimeout)
	defer cancel()
	loads, problems := make([]Load, len(m.Nodes)), make([]error, len(m.Nodes))
	var group sync.WaitGroup
	for i, n := range m.Nodes {
		group.Go(func() {
			problems[i] = s.peerOf(m, n.ID).fetch(ctx, "/v1/load", &loads[i])
			if problems[i] == nil && loads[i].Node != n.ID {
				problems[i] = fmt.Errorf("%v answers at its address", loads[i].Node)
			}
		})
	}
	group.Wait()
	next := &sample{
		at: clock.Monotonic(), loads: make(map[katakv.NodeID]*Load, len(m.Nodes)), rows: make([]NodeLoad, len(m.Nodes)),
	}
	for i, n := range m.Nodes {
		next.rows[i].Node = n.ID
		if problems[i] != nil {
			next.rows[i].Problem = problems[i].Error()
			continue
		}
		next.loads[n.ID] = &loads[i]
	}
	next.compare(last)
	return next
}

// compare fills in each node's row of a new load sample: its throughput and latency since the sample before, and how
// many log entries its replicas lag behind their leaders. Rates are omitted if the node has restarted, which resets its
// counters, or if before is too old.
func (s *sample) compare(before *sample) {
	leaders := map[katakv.ShardID]adminapi.ReplicaRow{}
	for _, load := range s.loads {
		for _, r := range load.Replicas {
			// A deposed leader may still claim the shard, so the highest term wins.
			if r.Leads && r.Term >= leaders[r.Shard].Term {
				leaders[r.Shard] = r
			}
		}
	}
	passed := s.at - before.at
	for i := range s.rows {
		row := &s.rows[i]
		load := s.loads[row.Node]
		if load == nil {
			continue
		}
		row.Data = &load.Data
		for _, r := range load.Replicas {
			if leader := leaders[r.Shard]; leader.Applied > r.Applied {
				row.LagEntries += uint64(leader.Applied - r.Applied)
				row.LaggingReplicas++
			}
		}
		if old := before.loads[row.Node]; old != nil && old.Boot == load.Boot && passed <= maxRateInterval {
			row.Reads, row.Writes = newRate(&load.Reads, &old.Reads, passed), newRate(&load.Writes, &old.Writes, passed)
		}
	}
}
