package ft

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/schema"
)

const (
	// maxCursors bounds the cursors of a node. Redis allows 128 for each index.
	maxCursors = 4096
	// maxPageBytes ends a page before COUNT rows, so that it fits into a message between nodes.
	maxPageBytes = 8 << 20
	// A batch may use 1/capacityShare of the cursors' free memory, and at least minCapacity. So when memory runs short,
	// open cursors slow down instead of failing.
	capacityShare, minCapacity = 4, 64 << 10
	// A cursor id is its node's id, then randomBits. It stays below 2^53, where JavaScript loses precision.
	randomBits = 32
)

// cursor has the unread rows of an aggregation, and what it takes to compute more. It holds no snapshot.
type cursor struct {
	search.CursorOptions
	owner   cursorOwner
	index   *schema.Index
	args    [][]byte
	timeout time.Duration
	total   int64

	// lock holds a token during a read, which owns Rows and these fields.
	lock     chan struct{}
	scan     *search.Scan // nil once all rows are computed
	rows     [][]byte     // encoded by command.AppendReply
	rowBytes int

	bytes  int // as counted in cursors.bytes, and guarded like that
	expiry *time.Timer
}

// cursors are those that this node's clients have opened.
type cursors struct {
	maxBytes int

	mu    sync.Mutex
	open  map[uint64]*cursor
	bytes int
}

func newCursor(owner cursorOwner, ix *schema.Index, args [][]byte, r *search.Request) *cursor {
	c := &cursor{CursorOptions: *r.Cursor, owner: owner, index: ix, timeout: r.Timeout, scan: r.Scan}
	if c.scan == nil {
		c.total = r.Rows().Total
		for _, row := range r.Rows().Rows {
			c.push(command.AppendReply(nil, &row))
		}
		return c
	}
	for _, arg := range args {
		c.args = append(c.args, slices.Clone(arg))
	}
	c.total = c.scan.Total
	c.takeBatch()
	return c
}

const sliceBytes = 24

func (c *cursor) push(row []byte) {
	c.rows, c.rowBytes = append(c.rows, row), c.rowBytes+sliceBytes+cap(row)
}

func (c *cursor) takeBatch() {
	for _, row := range c.scan.Rows {
		c.push(row)
	}
	if c.scan.Rows = nil; c.scan.Done {
		c.scan, c.args = nil, nil
	}
}

func (c *cursor) takePage() cursorPage {
	page := cursorPage{Found: true, Total: c.total}
	for size := 0; len(page.Rows) < c.Rows && len(c.rows) > 0; c.rows = c.rows[1:] {
		row := c.rows[0]
		if size += len(row); page.Rows != nil && size > maxPageBytes {
			break
		}
		page.Rows, c.rows[0], c.rowBytes = append(page.Rows, row), nil, c.rowBytes-sliceBytes-cap(row)
	}
	return page
}

func (c *cursor) exhausted() bool { return c.scan == nil && len(c.rows) == 0 }

func (c *cursor) memory() int {
	if c.scan == nil {
		return c.rowBytes
	}
	return c.rowBytes + c.scan.Bytes() + activity.RequestBytes(c.args)
}

// batchCapacity returns how many bytes a cursor's next batch may use.
func (cs *cursors) batchCapacity() int {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return max((cs.maxBytes-cs.bytes)/capacityShare, minCapacity)
}

// add returns the id of the cursor. It is random, so that an id from before a restart finds nothing.
func (cs *cursors) add(self katakv.NodeID, c *cursor) (id uint64, err error) {
	c.lock, c.bytes = make(chan struct{}, 1), c.memory()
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
	c.expiry = clock.AfterFunc(c.MaxIdle, func() {
		cs.settle(id, c, false)
	})
	return id, nil
}

func (cs *cursors) find(id uint64) *cursor {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.open[id]
}

// read removes the next page from a cursor, after fill has computed it. It deletes the cursor after the last page.
func (cs *cursors) read(r cursorRead, fill func(*cursor) error) (page cursorPage) {
	c := cs.find(r.ID)
	switch {
	case c == nil || c.owner != r.Owner:
		return page
	case r.Probe:
		return cursorPage{Found: len(c.lock) > 0}
	case r.Delete:
		cs.settle(r.ID, c, false)
		return cursorPage{Found: true}
	}
	c.lock <- struct{}{}
	defer func() { <-c.lock }()
	c.expiry.Stop()
	c.Rows = cmp.Or(r.Rows, c.Rows) // as in Redis, COUNT also applies to later reads
	if page.Err = coded(fill(c)); page.Err == nil {
		page = c.takePage()
	}
	if !c.exhausted() {
		page.Next = r.ID
	}
	cs.settle(r.ID, c, page.Next != 0)
	return page
}

// settle accounts for a cursor after a read and restarts its idle time, or else deletes it.
func (cs *cursors) settle(id uint64, c *cursor, keep bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.open[id] != c {
		return
	}
	if cs.bytes -= c.bytes; keep {
		c.bytes = c.memory()
		cs.bytes += c.bytes
		c.expiry.Reset(c.MaxIdle)
	} else {
		c.expiry.Stop()
		delete(cs.open, id)
	}
}

func (cs *cursors) count(isOfIndex func(*schema.Index) bool) (all, ofIndex int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.open {
		if isOfIndex(c.index) {
			ofIndex++
		}
	}
	return len(cs.open), ofIndex
}
