package backupsource

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/ratelimit"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// A relay passes the stream of a pinned snapshot to another node, which asks for one page after the other. Nothing is
// sent twice: after a lost message the export starts again.

const (
	// pageBytes is what a node sends at the lowest copy-rate in a second.
	pageBytes = 1 << 20
	// pageTimeout is how long the reader waits for a page.
	pageTimeout = 15 * time.Second
	// relayLife is how long a relay waits for its reader, which asks for nothing while it writes a large collection.
	relayLife = 2 * time.Minute
	// minRelayRate, in bytes per second, is the lowest at which a reader asks for the next page in time.
	minRelayRate = 2 * pageBytes / int(relayLife/time.Second)
)

// pageQuery and page are the bodies of an [activity.QuerySnapshot].
type pageQuery struct {
	Kind activity.QueryKind
	// Snapshot is not called ID, because other queries have a field of that name and another type.
	Snapshot internode.SnapshotID
	// Shards are set in the first query, and Close in one that asks for nothing more.
	Shards []katakv.ShardID
	Close  bool
	// WithoutFunctions is that of [backup.SnapshotRequest].
	WithoutFunctions string
}

type page struct {
	Data  []byte
	Last  bool
	Error string
}

// relays are those that this node is sending.
type relays struct {
	mu   sync.Mutex
	open map[internode.SnapshotID]*relay
}

type relay struct {
	in     *io.PipeReader
	expiry *time.Timer
}

// relay answers another node's query for the next page of a snapshot.
func (s *Service) relay(ctx context.Context, q pageQuery) *page {
	r := s.findRelay(ctx, &q)
	if r == nil {
		return &page{Error: "it no longer has the snapshot"}
	}
	if q.Close {
		s.relays.end(q.Snapshot)
		return &page{Last: true}
	}
	data, err := io.ReadAll(io.LimitReader(r.in, pageBytes))
	p := &page{Data: data, Last: err != nil || len(data) < pageBytes}
	if err != nil {
		p.Error = err.Error()
	}
	if p.Last {
		s.relays.end(q.Snapshot)
	}
	return p
}

// findRelay returns the relay of a query and extends its life, or returns nil. The first query starts it.
func (s *Service) findRelay(ctx context.Context, q *pageQuery) *relay {
	s.relays.mu.Lock()
	defer s.relays.mu.Unlock()
	r := s.relays.open[q.Snapshot]
	if r != nil {
		r.expiry.Reset(relayLife)
	} else if q.Shards != nil {
		request := backup.SnapshotRequest{
			ID: q.Snapshot, Shards: q.Shards, BytesPerSecond: math.MaxInt32, WithoutFunctions: q.WithoutFunctions,
		}
		r = &relay{in: s.pipe(ctx, request), expiry: clock.AfterFunc(relayLife, func() { s.relays.end(q.Snapshot) })}
		if s.relays.open == nil {
			s.relays.open = make(map[internode.SnapshotID]*relay)
		}
		s.relays.open[q.Snapshot] = r
	}
	return r
}

func (all *relays) end(id internode.SnapshotID) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if r := all.open[id]; r != nil {
		delete(all.open, id)
		r.expiry.Stop()
		_ = r.in.Close() // never fails
	}
}

// sendRelayed is [Service.SendSnapshot] for shards that another node has pinned. That node limits the number of
// streams.
func (s *Service) sendRelayed(ctx context.Context, request backup.SnapshotRequest, w io.Writer) error {
	if m := s.cfg.Host.Topology().Map; m == nil || m.Node(request.Node) == nil {
		return katakv.Errorf(katakv.CodeTryAgain, "%v is not in the cluster: take another snapshot", request.Node)
	}
	in := &relayReader{
		ctx: ctx, service: s, node: request.Node, id: request.ID, shards: request.Shards,
		withoutFunctions: request.WithoutFunctions,
	}
	defer in.Close()
	limiter := ratelimit.Limiter{BytesPerSecond: max(request.BytesPerSecond, minRelayRate)}
	for buffer := make([]byte, pageBytes); ; {
		n, err := in.Read(buffer)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = clock.Sleep(ctx, limiter.Delay(clock.Monotonic(), n))
		}
		if err != nil {
			return katakv.Errorf(katakv.CodeTryAgain, "read the snapshot of %v: %v", request.Node, err)
		}
		if _, err := w.Write(buffer[:n]); err != nil {
			return fmt.Errorf("send a backup: %w", err)
		}
	}
}

// relayReader reads the stream of another node's relay.
type relayReader struct {
	ctx     context.Context
	service *Service
	node    katakv.NodeID
	id      internode.SnapshotID
	shards  []katakv.ShardID // nil after the first query
	page    page             // its unread rest

	withoutFunctions string
}

// Read implements [io.Reader].
func (r *relayReader) Read(into []byte) (int, error) {
	if len(r.page.Data) == 0 && !r.page.Last {
		q := pageQuery{
			Kind: activity.QuerySnapshot, Snapshot: r.id, Shards: r.shards, WithoutFunctions: r.withoutFunctions,
		}
		next := activity.Ask[page](r.ctx, r.service.cfg.Peers, r.node, q, pageTimeout)
		if next == nil {
			return 0, errors.New("it does not answer")
		}
		r.page, r.shards = *next, nil
	}
	n := copy(into, r.page.Data)
	switch r.page.Data = r.page.Data[n:]; {
	case r.page.Error != "":
		return 0, errors.New(r.page.Error)
	case n == 0 && r.page.Last:
		return 0, io.EOF
	}
	return n, nil
}

// Close implements [io.Closer]. It releases the other node's snapshot without waiting.
func (r *relayReader) Close() error {
	if !r.page.Last {
		q := pageQuery{Kind: activity.QuerySnapshot, Snapshot: r.id, Shards: r.shards, Close: true}
		activity.Ask[page](r.ctx, r.service.cfg.Peers, r.node, q, 0)
	}
	return nil
}
