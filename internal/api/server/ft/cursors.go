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

// cursor has the unread rows of an aggregation, and the state that is needed to compute more. It holds no snapshot.
type cursor struct {
	search.CursorOptions
	owner   cursorOwner
	index   *schema.Index
	args    [][]byte
	timeout time.Duration
	total   int64

	// lock is a mutex that holds a token during a read. It guards Rows and the fields in this block. It is a channel so
	// that a probe can see whether a read is running.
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

// newCursor returns a cursor over the result of an executed FT.AGGREGATE ... WITHCURSOR. If the request has no Scan,
// its result is complete, and the cursor buffers all rows. Otherwise the cursor buffers the first batch, and keeps a
// copy of the arguments to run the query again for each further batch.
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

// sliceBytes is the size of a slice header, which each buffered row costs in addition to its bytes.
const sliceBytes = 24

func (c *cursor) push(row []byte) {
	c.rows, c.rowBytes = append(c.rows, row), c.rowBytes+sliceBytes+cap(row)
}

// takeBatch moves the rows of the batch that the scan has just computed into the cursor's buffer. After the last batch
// it releases the scan and the query's arguments, which marks the cursor as fully computed.
func (c *cursor) takeBatch() {
	for _, row := range c.scan.Rows {
		c.push(row)
	}
	if c.scan.Rows = nil; c.scan.Done {
		c.scan, c.args = nil, nil
	}
}

// takePage removes the next page from the cursor's buffered rows: at most c.Rows rows (the client's COUNT) and
// maxPageBytes. The first row is taken whatever its size, so that the cursor always advances.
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

// add registers a new cursor, starts the timer that deletes it when idle, and returns its id. It fails if the node's
// cursors would exceed their limit in number or memory. The id begins with this node's id, so that other nodes can
// forward reads. The rest is random, so that an id from before a restart finds nothing.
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
		cs.updateOrDelete(id, c, false)
	})
	return id, nil
}

func (cs *cursors) find(id uint64) *cursor {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.open[id]
}

// read executes a request on one of this node's cursors: it returns the next page, deletes the cursor, or answers
// another node's probe of whether a read is running. fill computes the rows for a page. Found is false if the cursor is
// unknown or has another owner. The cursor is deleted after its last page, but survives an error of fill, so the client
// can retry.
func (cs *cursors) read(r cursorRead, fill func(*cursor) error) (page cursorPage) {
	c := cs.find(r.ID)
	switch {
	case c == nil || c.owner != r.Owner:
		return page
	case r.Probe:
		return cursorPage{Found: len(c.lock) > 0}
	case r.Delete:
		cs.updateOrDelete(r.ID, c, false)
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
	cs.updateOrDelete(r.ID, c, page.Next != 0)
	return page
}

// updateOrDelete updates the node's cursor table after a read, a deletion or an idle timeout. With keep, it recounts
// the cursor's memory and restarts its idle timer. Otherwise it deletes the cursor.
func (cs *cursors) updateOrDelete(id uint64, c *cursor, keep bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	// The idle timer or FT.CURSOR DEL may have deleted the cursor already. Its bytes must be subtracted only once.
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

// count returns, for FT.INFO, the number of open cursors on this node, and how many of them belong to one index.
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
