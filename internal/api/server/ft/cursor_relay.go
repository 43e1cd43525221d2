package ft

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
)

// A search cursor stays on the node whose client opened it, but the client's next connection may reach another node.

const (
	// probeInterval is how often a waiting read checks that the cursor's node still works on it.
	probeInterval = 4 * time.Second
	// cursorTimeout is above the longest TIMEOUT of a search.
	cursorTimeout = 2 * time.Hour
)

// cursorOwner is the user who may read a cursor, and the id of its index.
type cursorOwner struct {
	User  string
	Index uint64
}

// cursorRead asks for the next page of a cursor.
type cursorRead struct {
	ID     uint64
	Owner  cursorOwner
	Rows   int  // zero means as many as before
	Delete bool // discards the rows instead
	Probe  bool // only asks whether a read is under way, which Found reports
}

// cursorPage is the result of a [cursorRead].
type cursorPage struct {
	Found bool
	Total int64
	Rows  [][]byte      // encoded replies
	Next  uint64        // the cursor's id, or zero after the last page
	Err   *katakv.Error // the cursor has not advanced
}

// cursorQuery and cursorResponse are the bodies of the messages, in gob. Fields may be added to them and to the types
// above, but not renamed.
type cursorQuery struct {
	Kind   activity.QueryKind
	Cursor cursorRead
}

type cursorResponse struct{ Cursor cursorPage }

// serveCursor answers another node's read of a cursor of this node.
func (s *Service) serveCursor(ctx context.Context, q cursorQuery) *cursorResponse {
	x := execution{Service: s, Call: new(Call), ctx: ctx, memory: newQueryMemory(s.budget)}
	defer x.memory.Release()
	return &cursorResponse{x.readOwnCursor(q.Cursor)}
}

// readRemoteCursor sends a cursor read to the node that holds the cursor, and waits for the page. Computing a page may
// take very long, so a short timeout cannot detect a failed node. Instead, a goroutine probes the node periodically,
// and cancels the wait if the node does not answer or is no longer executing a read of the cursor. The result is false
// if there was no response. The page may then be lost.
func (s *Service) readRemoteCursor(ctx context.Context, node katakv.NodeID, read cursorRead) (cursorPage, bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ask := func(read cursorRead, timeout time.Duration) *cursorResponse {
		return activity.Ask[cursorResponse](ctx, s.hub, node, cursorQuery{activity.QueryCursor, read}, timeout)
	}
	go func() {
		defer cancel()
		// The wait after the last probe lets a page arrive that is already on its way.
		for working := true; clock.SleepUnless(ctx.Done(), probeInterval) && working; {
			r := ask(cursorRead{ID: read.ID, Owner: read.Owner, Probe: true}, probeInterval)
			working = r != nil && r.Cursor.Found
		}
	}()
	if r := ask(read, cursorTimeout); r != nil {
		return r.Cursor, true
	}
	return cursorPage{}, false
}
