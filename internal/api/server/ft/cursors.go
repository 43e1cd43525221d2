package ft

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/aggregate"
)

const (
	// maxCursors bounds the cursors of a node. Redis allows 128 for each index.
	maxCursors = 4096
	// maxPageBytes ends a page before COUNT rows, so that it fits into a message between nodes.
	maxPageBytes = 8 << 20
	// A cursor id is its node's id, then randomBits. It stays below 2^53, where JavaScript loses precision.
	randomBits = 32
)

// cursor has the unread rows of a finished aggregation, so it holds no snapshot.
type cursor struct {
	search.CursorOptions
	owner  activity.CursorOwner
	total  int64
	rows   [][]byte // encoded by command.AppendReply
	bytes  int      // when it was opened
	expiry *time.Timer
}

// cursors are those that this node's clients have opened.
type cursors struct {
	maxBytes int

	mu    sync.Mutex
	open  map[uint64]*cursor
	bytes int
}

func newCursor(owner activity.CursorOwner, options search.CursorOptions, rest aggregate.Result) *cursor {
	const sliceBytes = 24
	c := &cursor{CursorOptions: options, owner: owner, total: rest.Total, rows: make([][]byte, len(rest.Rows))}
	for i := range c.rows {
		c.rows[i] = command.AppendReply(nil, &rest.Rows[i])
		c.bytes += sliceBytes + cap(c.rows[i])
	}
	return c
}

// add returns the id of the cursor. It is random, so that an id from before a restart finds nothing.
func (cs *cursors) add(self katakv.NodeID, c *cursor) (id uint64, err error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.open) >= maxCursors || cs.bytes+c.bytes > cs.maxBytes {
		return 0, katakv.Errorf(katakv.CodeTooLarge, "this node's cursors would exceed %d in number or %d MiB: "+
			"ask for fewer rows, or delete unused cursors with FT.CURSOR DEL", maxCursors, cs.maxBytes>>20)
	}
	for id == 0 || cs.open[id] != nil {
		var random [randomBits / 8]byte
		rand.Read(random[:])
		id = uint64(self)<<randomBits | uint64(binary.BigEndian.Uint32(random[:]))
	}
	cs.open[id], cs.bytes = c, cs.bytes+c.bytes
	c.expiry = clock.AfterFunc(c.MaxIdle, func() { cs.read(activity.CursorRead{ID: id, Owner: c.owner, Delete: true}) })
	return id, nil
}

// read removes the next page from a cursor, and deletes the cursor after the last one.
func (cs *cursors) read(r activity.CursorRead) activity.CursorPage {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := cs.open[r.ID]
	if c == nil || c.owner != r.Owner {
		return activity.CursorPage{}
	}
	if r.Delete {
		c.rows = nil
	}
	c.Rows = cmp.Or(r.Rows, c.Rows) // as in Redis, COUNT also applies to later reads
	n := 0
	for size := 0; n < min(c.Rows, len(c.rows)); n++ {
		if size += len(c.rows[n]); n > 0 && size > maxPageBytes {
			break
		}
	}
	page := activity.CursorPage{Found: true, Total: c.total, Rows: c.rows[:n]}
	if c.rows = c.rows[n:]; len(c.rows) > 0 {
		c.expiry.Reset(c.MaxIdle)
		page.Next = r.ID
	} else {
		c.expiry.Stop()
		cs.bytes -= c.bytes
		delete(cs.open, r.ID)
	}
	return page
}

func (cs *cursors) count(index uint64) (all, ofIndex int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.open {
		if c.owner.Index == index {
			ofIndex++
		}
	}
	return len(cs.open), ofIndex
}
