package activity

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
)

// A search cursor stays on the node whose client opened it, but the client's next connection may reach another node.

const (
	// probeInterval is how often a waiting read checks that the cursor's node still works on it.
	probeInterval = 4 * time.Second
	// cursorTimeout is above the longest TIMEOUT of a search.
	cursorTimeout = 2 * time.Hour
)

// CursorOwner is the user who may read a cursor, and the id of its index.
type CursorOwner struct {
	User  string
	Index uint64
}

// CursorRead asks for the next page of a cursor.
type CursorRead struct {
	ID     uint64
	Owner  CursorOwner
	Rows   int  // zero means as many as before
	Delete bool // discards the rows instead
	Probe  bool // only asks whether a read is under way, which Found reports
}

// CursorPage is the result of a [CursorRead].
type CursorPage struct {
	Found bool
	Total int64
	Rows  [][]byte      // encoded replies
	Next  uint64        // the cursor's id, or zero after the last page
	Err   *katakv.Error // the cursor has not advanced
}

// ServeCursors sets the function that reads this node's cursors. Call it before the node receives messages.
func (h *Hub) ServeCursors(read func(context.Context, CursorRead) CursorPage) { h.readCursor = read }

// ReadCursor reads a cursor of another node. It returns false if there was no response; the page may then be lost.
func (h *Hub) ReadCursor(ctx context.Context, node katakv.NodeID, read CursorRead) (CursorPage, bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	h.cfg.Go(func(context.Context) {
		defer cancel()
		probe := query{Kind: queryCursor, Cursor: CursorRead{ID: read.ID, Owner: read.Owner, Probe: true}}
		// The wait after the last probe lets a page arrive that is already on its way.
		for working := true; clock.SleepUnless(ctx.Done(), probeInterval) && working; {
			r := h.ask(ctx, node, probe, probeInterval)
			working = r != nil && r.Cursor.Found
		}
	})
	if r := h.ask(ctx, node, query{Kind: queryCursor, Cursor: read}, cursorTimeout); r != nil {
		return r.Cursor, true
	}
	return CursorPage{}, false
}
