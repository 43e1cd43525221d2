package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
)

const (
	historyPath = "/v1/history"
	// maxHistoryNodes bounds the fan-out of a request, and its response to a few megabytes.
	maxHistoryNodes = 16
	// historyTimeout is how long a hanging node may delay the charts of the others.
	historyTimeout = 2 * time.Second
)

// History is the response of /v1/history.
type History struct {
	Now         int64    `json:"now"` // seconds since 1970
	StepSeconds int      `json:"stepSeconds"`
	Series      []Series `json:"series"`
}

// Series has the points of one node, oldest first, or the reason why they are unavailable.
type Series struct {
	Node   katakv.NodeID `json:"node"`
	Error  string        `json:"error,omitempty"`
	Points []Point       `json:"points"`
}

// history serves /v1/history?node=1&node=2&last=10m, the recent metrics for the console's charts. Each node keeps only
// its own, so other nodes are queried concurrently, on behalf of the request's user. A node that fails gets an error in
// its series, and does not fail the response.
func (h *handler) history(_ http.ResponseWriter, r *http.Request) (any, error) {
	t := h.backend.Topology()
	nodes, last, err := parseHistoryQuery(r.URL.Query(), t.Self)
	if err != nil {
		return nil, katakv.Errorf(katakv.CodeInvalid, "%v", err)
	}
	ctx, ok := h.authorizer.peerContext(r)
	if t.Map == nil || !ok {
		return nil, router.ErrNoCluster
	}
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	series := make([]Series, len(nodes))
	var group sync.WaitGroup
	for i, id := range nodes {
		group.Go(func() {
			points, err := h.pointsOf(ctx, t, id, last)
			series[i] = Series{Node: id, Points: points}
			if err != nil {
				series[i].Error, series[i].Points = err.Error(), []Point{}
			}
		})
	}
	group.Wait()
	return History{clock.Wall().Unix(), int(historyStep.Seconds()), series}, nil
}

// parseHistoryQuery parses the query of /v1/history: the nodes whose metrics are wanted, by default self, and how far
// back, by default all that is kept. The number of nodes is limited, because each costs a request.
func parseHistoryQuery(query url.Values, self katakv.NodeID) (nodes []katakv.NodeID, last time.Duration, err error) {
	last, err = time.ParseDuration(cmp.Or(query.Get("last"), historyLength.String()))
	if err != nil || last < historyStep || last > historyLength {
		return nil, 0, fmt.Errorf("last must be a duration from %v to %v", historyStep, historyLength)
	}
	for _, text := range query["node"] {
		id, err := strconv.ParseUint(text, 10, 32)
		if err != nil || len(nodes) == maxHistoryNodes {
			return nil, 0, fmt.Errorf("name at most %d nodes by number, as in node=1&node=2", maxHistoryNodes)
		}
		nodes = append(nodes, katakv.NodeID(id))
	}
	if len(nodes) == 0 {
		nodes = append(nodes, self)
	}
	return nodes, last, nil
}

// pointsOf returns a node's metrics for the past duration last: from memory for this node, and otherwise from that
// node's /v1/history. It checks the id in the response, because another node may now have that address.
func (h *handler) pointsOf(
	ctx context.Context, t *router.Topology, id katakv.NodeID, last time.Duration,
) ([]Point, error) {
	if id == t.Self {
		return h.recorder.last(last), nil
	}
	n := t.Map.Node(id)
	if n == nil {
		return nil, errors.New("no such node")
	}
	var own History
	path := historyPath + "?last=" + last.String()
	if err := h.peerOf(t.Map, n.ID).fetch(ctx, path, &own); err != nil {
		return nil, err
	}
	if len(own.Series) != 1 || own.Series[0].Node != id {
		return nil, errors.New("another node responds at its address")
	}
	return own.Series[0].Points, nil
}

// read returns this node's counters for the recorder.
func (h *handler) read(vitals Vitals) reading {
	traffic := h.backend.Traffic()
	vitals.Errors += h.requests.failed.Load()
	return reading{vitals, clock.Wall(), newLatencies(&traffic.Reads), newLatencies(&traffic.Writes)}
}
