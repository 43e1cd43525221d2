package activity

import (
	"context"
	"time"

	"github.com/katakv/katakv"
)

// A search cursor stays on the node whose client opened it, but the client's next connection may reach another node.

// cursorTimeout is longer than queryTimeout, because a page may be large and cannot be read again.
const cursorTimeout = 10 * time.Second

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
}

// CursorPage is the result of a [CursorRead].
type CursorPage struct {
	Found bool
	Total int64
	Rows  [][]byte // encoded replies
	Next  uint64   // the cursor's id, or zero after the last page
}

// ServeCursors sets the function that reads this node's cursors. Call it before the node receives messages.
func (h *Hub) ServeCursors(read func(CursorRead) CursorPage) { h.readCursor = read }

// ReadCursor reads a cursor of another node. It returns false if there was no response; the page may then be lost.
func (h *Hub) ReadCursor(ctx context.Context, node katakv.NodeID, read CursorRead) (CursorPage, bool) {
	if r := h.ask(ctx, node, query{Kind: queryCursor, Cursor: read}, cursorTimeout); r != nil {
		return r.Cursor, true
	}
	return CursorPage{}, false
}
