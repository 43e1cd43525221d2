package subkeytree

import (
	"bytes"

	"github.com/google/btree"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
)

// Tree holds writes and deletions of subkeys, sorted by engine key.
type Tree = btree.BTreeG[Subkey]

// Subkey is a write of one subkey, or its deletion unless Present is set.
type Subkey struct {
	Key, Value []byte
	Present    bool
	// Index and At are for the tree's owner: the log entry that has the write, or its position in the pending entry.
	Index katakv.Index
	At    int
}

// degree is the degree of the B-trees, which are small and live for some milliseconds.
const degree = 16

// New returns an empty tree.
func New() *Tree {
	return btree.NewG(degree, func(a, b Subkey) bool { return bytes.Compare(a.Key, b.Key) < 0 })
}

// Merge iterates over stored subkeys together with the writes that replace them.
type Merge struct {
	Down bool
	// Cursors supply the writes, the newest first. Resolve, unless nil, completes each write before it is used.
	Cursors []*Cursor
	Resolve func(Subkey) Subkey
	// Visit is called for each subkey that exists. Stopped is set once it has returned false.
	Visit   func(key, value []byte) bool
	Stopped bool
}

// Run visits a collection's subkeys in order, as commands must see them: those that r stores in some spans, overlaid by
// the unapplied writes of the cursors. The spans must be in the order of the iteration. Without spans, r is not used.
func (m *Merge) Run(r engine.Reader, spans ...engine.Span) error {
	scan := engine.Reader.Scan
	if m.Down {
		scan = engine.Reader.ScanDown
	}
	for _, span := range spans {
		if err := scan(r, span, m.stored); err != nil || m.Stopped {
			return err
		}
	}
	// Writes may remain that sort after the last stored subkey.
	m.upTo(nil)
	return nil
}

func (m *Merge) stored(key, value []byte) bool {
	if !m.upTo(key) && !m.Stopped {
		m.Stopped = !m.Visit(key, value)
	}
	return !m.Stopped
}

// upTo advances the merge of unapplied writes with stored subkeys. It visits the writes that come before the stored
// subkey key in the iteration, or that have that key, and skips deletions. A nil key visits all remaining writes. It
// reports whether a write has replaced or deleted key, in which case the caller must skip the stored value.
func (m *Merge) upTo(key []byte) (replaced bool) {
	for !m.Stopped && !replaced {
		next := first(m.Cursors, m.Down)
		if next == nil || key != nil && before(key, next.Key, m.Down) {
			break
		}
		p := *next
		for _, c := range m.Cursors {
			c.skip(p.Key) // also drops older writes of the key
		}
		if m.Resolve != nil {
			p = m.Resolve(p)
		}
		m.Stopped = p.Present && !m.Visit(p.Key, p.Value)
		replaced = bytes.Equal(p.Key, key)
	}
	return replaced
}

// before reports whether an iteration in that direction comes to a before b.
func before(a, b []byte, down bool) bool {
	if down {
		return bytes.Compare(a, b) > 0
	}
	return bytes.Compare(a, b) < 0
}

// first returns the write that comes next in a merge of several cursors, without consuming it, or nil if they are
// exhausted. For equal keys the earliest cursor wins, because the cursors are ordered from the newest writes to the
// oldest.
func first(cursors []*Cursor, down bool) *Subkey {
	var next *Subkey
	for _, c := range cursors {
		if p := c.next(); p != nil && (next == nil || before(p.Key, next.Key, down)) {
			next = p
		}
	}
	return next
}

// Cursor returns the subkeys of a span one after the other. It reads them from the tree in batches.
type Cursor struct {
	// from or positions has the subkeys. Without either there are none.
	from      *Tree
	positions *valuePositions

	span  engine.Span // the rest, which is still to be read from the tree
	down  bool
	taken []Subkey // the current batch, in buf
	buf   []Subkey
	each  int // size of the next batch; zero at the end
}

// maxTaken is the largest batch. The first one has one subkey, since most iterations are short, and each next one twice
// as many.
const maxTaken = 32

// NewCursor returns a cursor over a span of a tree. A nil tree is empty.
func NewCursor(from *Tree, span engine.Span, down bool) *Cursor {
	if from == nil {
		return &Cursor{}
	}
	return &Cursor{from: from, span: span, down: down, each: 1}
}

// Key returns the cursor's current key, or nil at the end.
func (c *Cursor) Key() []byte {
	if p := c.next(); p != nil {
		return p.Key
	}
	return nil
}

// At returns [Subkey.At] for the key that Key has returned.
func (c *Cursor) At() int { return c.taken[0].At }

// Advance moves past the key that Key has returned.
func (c *Cursor) Advance() { c.taken = c.taken[1:] }

// next returns the cursor's current subkey without consuming it, or nil at the end. It reads another batch from the
// tree when necessary.
func (c *Cursor) next() *Subkey {
	if len(c.taken) == 0 && c.each > 0 {
		c.take()
	}
	if len(c.taken) == 0 {
		return nil
	}
	return &c.taken[0]
}

// skip removes the first subkey if it has that key.
func (c *Cursor) skip(key []byte) {
	if len(c.taken) > 0 && bytes.Equal(c.taken[0].Key, key) {
		c.taken = c.taken[1:]
	}
}

// take reads the cursor's next batch of subkeys from the B-tree, and shrinks c.span to the unread rest. The tree
// iterates only by callback, so a cursor needs batches. They double in size up to maxTaken, since most scans stop after
// a few subkeys.
func (c *Cursor) take() {
	if cap(c.buf) < c.each {
		c.buf = make([]Subkey, c.each)
	}
	c.taken = c.buf[:0]
	visit := func(p Subkey) bool {
		// DescendLessOrEqual includes its pivot, but the end of a span is exclusive.
		if c.down && bytes.Equal(p.Key, c.span.End) {
			return true
		}
		if !c.span.Contains(p.Key) {
			return false
		}
		c.taken = append(c.taken, p)
		return len(c.taken) < c.each
	}
	start := c.span.Start
	if c.down {
		start = c.span.End
	}
	switch {
	case c.positions != nil:
		c.positions.iterate(start, c.down, visit)
	case c.down:
		c.from.DescendLessOrEqual(Subkey{Key: start}, visit)
	default:
		c.from.AscendGreaterOrEqual(Subkey{Key: start}, visit)
	}
	if len(c.taken) < c.each {
		c.each = 0 // that was all
		return
	}
	c.each = min(2*c.each, maxTaken)
	if last := c.taken[len(c.taken)-1].Key; c.down {
		c.span.End = last
	} else {
		c.span.Start = append(last[:len(last):len(last)], 0)
	}
}
