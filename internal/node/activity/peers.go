package activity

import (
	"bytes"
	"context"
	"encoding/gob"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// queryTimeout is how long a query waits for other nodes. Those that have not responded by then are left out.
const queryTimeout = time.Second

// Scope says whose clients a request covers.
type Scope bool

// The scopes.
const (
	Node    Scope = false
	Cluster Scope = true
)

// QueryKind is sent between nodes, so its values never change.
type QueryKind uint8

const (
	queryReport QueryKind = iota + 1
	queryKeyHistory
	queryProfile
	queryStartProfile
	queryStopProfile
	queryResetProfile
	queryEvents
	queryEndFeed
	// QueryCursor reads a search cursor. Package ft defines its bodies.
	QueryCursor
	// QuerySnapshot reads a pinned snapshot. Package backupsource defines its bodies.
	QuerySnapshot
	// QueryKillScripts kills scripts. Package supervisor defines its bodies.
	QueryKillScripts
	// QueryAdmin is a request of the admin API. Package admin defines its bodies.
	QueryAdmin
	// QueryStopPhase asks for the progress of a final snapshot. See package backupsource.
	QueryStopPhase
	// QueryClients executes a CLIENT command. Package server defines its bodies.
	QueryClients
	// QueryRedirects carries invalidations. Package pubsub defines its bodies.
	QueryRedirects
	// QueryScriptCache reads or empties a cache. See package scriptsource.
	QueryScriptCache
	// QuerySaving asks for snapshots in Redis's files. It needs no feature level: the empty response of an older node
	// is recognized. Package daemon defines its bodies.
	QuerySaving
	// QueryMemory reserves memory for a very large batch. Package peermemory defines its bodies.
	QueryMemory
	// QueryPause carries CLIENT PAUSE and UNPAUSE. It needs no feature level: the empty response of an older node is
	// recognized. Package server defines its bodies.
	QueryPause
	// QueryListings asks since when cluster clients have been listing keys. It needs no feature level either. Package
	// fanout defines its bodies.
	QueryListings
	// QueryParameters carries CONFIG SET. Package parameters defines its bodies.
	QueryParameters
)

// query and response are the bodies of a [wire.Activity], in gob. It matches fields by name and skips unknown ones, so
// fields may be added, but not renamed. An empty body is a response without fields.
type query struct {
	Kind QueryKind
	// ID is that of a new HOTKEYS profile or of a monitor's feed.
	ID      uint64
	Options ProfileOptions
}

type response struct {
	Report     *report
	KeyHistory []row[key, bool]
	Session    *profileReport // gob sends this name
	Feed       *feedPage
}

// queries are those that wait for a response.
type queries struct {
	mu     sync.Mutex
	lastID uint64
	open   map[uint64]chan []byte
}

// newID returns an id that this node has not used before, also before a restart.
func (q *queries) newID() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lastID = max(q.lastID+1, uint64(clock.Wall().UnixNano()))
	return q.lastID
}

// Receive handles an activity message from another node, without blocking the transport. A query is answered on a new
// goroutine. A response is passed to the call of [Ask] that waits for it, or dropped if that call has timed out.
func (h *Hub) Receive(from katakv.NodeID, m *wire.Activity) {
	if !m.Response {
		h.cfg.Go(func(ctx context.Context) {
			var q query
			if !decode(m.Body, &q) {
				return
			}
			reply := &wire.Activity{ID: m.ID, Response: true}
			if handle := h.handlers[q.Kind]; handle != nil {
				reply.Body = handle(ctx, m.Body)
			} else {
				reply.Body = encode(h.respond(ctx, from, q))
			}
			h.cfg.Send(from, reply)
		})
		return
	}
	h.queries.mu.Lock()
	waiting := h.queries.open[m.ID]
	h.queries.mu.Unlock()
	select {
	case waiting <- m.Body:
	default: // the query has timed out
	}
}

// Handle lets another package answer the queries of a kind. Q and R are gob structs, and Q has the field Kind.
// Call it before the node receives messages.
func Handle[Q, R any](h *Hub, kind QueryKind, respond func(context.Context, Q) *R) {
	h.handlers[kind] = func(ctx context.Context, body []byte) []byte {
		var q Q
		if !decode(body, &q) {
			return nil
		}
		return encode(respond(ctx, q))
	}
}

// respond executes an activity query on this node, such as a request for its hot keys, a HOTKEYS subcommand or a
// monitor's poll. from is the node that asks. It returns nil if there is nothing to report, which is sent as an empty
// body.
func (h *Hub) respond(ctx context.Context, from katakv.NodeID, q query) *response {
	switch now := clock.Wall(); q.Kind {
	case queryReport:
		return &response{Report: h.recorder.report(now)}
	case queryKeyHistory:
		return &response{KeyHistory: h.recorder.keyHistory(now)}
	case queryProfile, queryStartProfile, queryStopProfile, queryResetProfile:
		return &response{Session: h.profiler.handle(now, q)}
	case queryEvents:
		if page := h.monitors.poll(now, feedID{from, q.ID}); page.Overflowed || len(page.Events) > 0 {
			return &response{Feed: &page}
		}
	case queryEndFeed:
		h.monitors.endFeed(feedID{from, q.ID})
	}
	return nil
}

// peers returns the other nodes that a query with the given scope must reach: none for [Node], and for [Cluster] all
// that have not been declared dead.
func (h *Hub) peers(scope Scope) (ids []katakv.NodeID) {
	t := h.cfg.Shards.Topology()
	if scope == Node || t.Map == nil || h.cfg.Send == nil {
		return nil
	}
	for i := range t.Map.Nodes {
		if n := &t.Map.Nodes[i]; n.ID != t.Self && n.State != placement.NodeDead {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// Others returns all other nodes of the cluster, also those that have been declared dead.
func (h *Hub) Others() []katakv.NodeID {
	t := h.cfg.Shards.Topology()
	if t.Map == nil || h.cfg.Send == nil {
		return nil
	}
	return t.Map.Others(t.Self)
}

func (h *Hub) send(to katakv.NodeID, id uint64, body []byte) bool {
	return h.cfg.Send != nil && h.cfg.Send(to, &wire.Activity{ID: id, Body: body})
}

// Ask sends the query q to another node's hub and waits for the response. It returns nil if the query cannot be sent,
// or no valid response arrives before the timeout or the end of ctx. The query is registered before it is sent, so that
// a fast response is not dropped.
func Ask[R, Q any](ctx context.Context, h *Hub, to katakv.NodeID, q Q, timeout time.Duration) *R {
	id, arrived := h.queries.newID(), make(chan []byte, 1)
	h.queries.mu.Lock()
	h.queries.open[id] = arrived
	h.queries.mu.Unlock()
	defer func() {
		h.queries.mu.Lock()
		defer h.queries.mu.Unlock()
		delete(h.queries.open, id)
	}()
	if !h.send(to, id, encode(&q)) {
		return nil
	}
	select {
	case body := <-arrived:
		if r := new(R); decode(body, r) {
			return r
		}
	case <-clock.After(timeout):
	case <-ctx.Done():
	}
	return nil
}

// AskAll is [Ask] for several nodes concurrently. The responses are in the order of the nodes.
func AskAll[R, Q any](ctx context.Context, h *Hub, nodes []katakv.NodeID, q Q, timeout time.Duration) []*R {
	responses := make([]*R, len(nodes))
	var group sync.WaitGroup
	for i, id := range nodes {
		group.Go(func() { responses[i] = Ask[R](ctx, h, id, q, timeout) })
	}
	group.Wait()
	return responses
}

// gather sends a query to all nodes in a scope concurrently, and executes it on this node too. It returns the
// responses, and the nodes that are missing: the query could not be sent to them, their response was invalid, or none
// arrived within queryTimeout or before ctx ended.
func (h *Hub) gather(ctx context.Context, scope Scope, q query) (responses []*response, missing []katakv.NodeID) {
	peers := h.peers(scope)
	responses = append(responses, h.respond(ctx, 0, q))
	for i, r := range AskAll[response](ctx, h, peers, q, queryTimeout) {
		if r == nil {
			missing = append(missing, peers[i])
		} else {
			responses = append(responses, r)
		}
	}
	return responses, missing
}

// encode returns the gob encoding of an activity query or response for another node. nil gives an empty body.
func encode[T any](body *T) []byte {
	if body == nil {
		return nil
	}
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(body)
	invariant.Check(err == nil, "encode %T: %v", body, err)
	return b.Bytes()
}

func decode[T any](data []byte, body *T) bool {
	return len(data) == 0 || gob.NewDecoder(bytes.NewReader(data)).Decode(body) == nil
}
