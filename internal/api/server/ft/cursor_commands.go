package ft

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/aggregate"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// openCursor answers FT.AGGREGATE ... WITHCURSOR with the first page of rows, given the executed request. If more rows
// follow, it registers a cursor on this node for FT.CURSOR READ. Otherwise the cursor id in the reply is 0.
func (x execution) openCursor(ix *schema.Index, r *search.Request) (_ command.Reply, err error) {
	c := newCursor(x.cursorOwner(ix), ix, x.Args, r)
	if err = x.fill(c); err != nil {
		return command.Reply{}, err
	}
	page := c.takePage()
	if !c.exhausted() {
		page.Next, err = x.cursors.add(x.node.Topology().Self, c)
	}
	return x.pageReply(page, err)
}

// fill runs a cursor's aggregation, batch by batch, until the cursor has buffered more than one page of rows or the
// scan has ended. Reading beyond the page shows whether it is the last one. If a FILTER drops so many rows that the
// timeout passes first, or memory is short, a shorter page is accepted. Only a timeout without any row is an error.
func (x execution) fill(c *cursor) error {
	page := x.budget.Reserve()
	defer page.Release()
	for begun := clock.Monotonic(); c.scan != nil && len(c.rows) <= c.Rows && c.rowBytes <= maxPageBytes; {
		if clock.Monotonic()-begun > c.timeout {
			if len(c.rows) == 0 {
				return search.ErrTimeout
			}
			break
		}
		x.memory.Release()
		hasMemory := page.TryResize(c.rowBytes)
		if !hasMemory {
			break
		}
		// x is a copy. From here on it runs the FT.AGGREGATE that opened the cursor, not the FT.CURSOR READ.
		x.cursor = c
		database := uint8(c.index.Database)
		x.Call = &Call{Args: c.args, Database: database, Client: x.Client, AwaitCapacity: x.AwaitCapacity}
		_, err := x.runAvailable(c.index)
		// A cursor survives FT.ALTER, which only adds fields: it continues on the extended index.
		if coded(err) == definitions.ErrChanged {
			var ix *schema.Index
			if ix, err = x.successorOf(c.index); err == nil {
				_, err = x.runAvailable(ix)
			}
		}
		if err != nil {
			return err
		}
		c.takeBatch()
	}
	return nil
}

// successorOf returns the current definition of the index on which a cursor was opened: the same index, or one that
// FT.ALTER has extended. If the index was dropped or redefined otherwise, it returns definitions.ErrChanged.
func (x execution) successorOf(opened *schema.Index) (*schema.Index, error) {
	switch ix, err := x.indexes.Lookup(x.ctx, uint8(opened.Database), opened.Name); {
	case err != nil:
		return nil, err
	case ix == nil || ix.ID != opened.ID && !ix.Extends(opened):
		return nil, definitions.ErrChanged
	default:
		return ix, nil
	}
}

// readOwnCursor reads, probes or deletes a cursor that this node holds, for a local client or for another node.
func (x execution) readOwnCursor(r cursorRead) cursorPage {
	// The request has the index's current ID, which FT.ALTER changes. If that index succeeds the cursor's, the original
	// ID is substituted, or the ownership check would reject the read.
	if c := x.cursors.find(r.ID); c != nil && c.owner.Index != r.Owner.Index {
		if ix, err := x.successorOf(c.index); err == nil && ix.ID == r.Owner.Index {
			r.Owner.Index = c.owner.Index
		}
	}
	return x.cursors.read(r, x.fill)
}

func (x execution) cursorOwner(ix *schema.Index) cursorOwner {
	return cursorOwner{User: x.User.Name(), Index: ix.ID}
}

// pageReply converts a page of a cursor into the client's reply: the decoded rows, and the cursor id for the next page,
// or 0 after the last. It passes err through, and the reply is then meaningless.
func (x execution) pageReply(page cursorPage, err error) (command.Reply, error) {
	result := aggregate.Result{Total: page.Total, Rows: make([]command.Reply, len(page.Rows))}
	for i := 0; i < len(page.Rows) && err == nil; i++ {
		result.Rows[i], _, err = command.DecodeReply(page.Rows[i])
	}
	return command.Reply{
		Kind:  command.ReplyArray,
		Array: []command.Reply{search.RowsReply(result, x.Protocol), command.IntReply(int64(page.Next))},
	}, err
}

// readCursor answers FT.CURSOR READ index cursor [COUNT count] with the next page of an aggregation, from whichever
// node holds the cursor.
func (x execution) readCursor(ix *schema.Index) (command.Reply, error) {
	var read cursorRead
	// redis-py also sends MAXIDLE here. It is accepted and ignored: the value from FT.AGGREGATE stays in force.
	for option := range slices.Chunk(x.Args[4:], 2) {
		switch n, ok := syntax.ParseWholeNumber(option[len(option)-1]); {
		case ok && n >= 0 && syntax.EqualFold(option[0], "count"):
			read.Rows = int(n)
		case !ok || !syntax.EqualFold(option[0], "maxidle"):
			return command.Reply{}, syntax.Invalidf("Bad arguments for FT.CURSOR READ: expected COUNT and a number")
		}
	}
	return x.pageReply(x.sendCursorRead(ix, read))
}

// deleteCursor is FT.CURSOR DEL index cursor.
func (x execution) deleteCursor(ix *schema.Index) (command.Reply, error) {
	_, err := x.sendCursorRead(ix, cursorRead{Delete: true})
	return command.OKReply(), err
}

// collectCursors answers FT.CURSOR GC with the number of cursors that it has deleted. Their timers leave it none.
func (execution) collectCursors() (command.Reply, error) { return command.IntReply(0), nil }

// sendCursorRead executes FT.CURSOR READ or DEL on the node that holds the cursor. That node's id is in the high bits
// of the cursor id, because a client may reconnect to another node between pages. sendCursorRead fills in the cursor id
// and the owner of read. A cursor of another user, or of a node that has left the cluster, is reported as not found.
func (x execution) sendCursorRead(ix *schema.Index, read cursorRead) (page cursorPage, _ error) {
	id, ok := syntax.ParseInt(x.Args[3])
	if !ok {
		return page, syntax.Invalidf("Bad cursor ID")
	}
	read.ID, read.Owner = uint64(id), x.cursorOwner(ix)
	switch t, home := x.node.Topology(), katakv.NodeID(read.ID>>randomBits); {
	case home == t.Self:
		page = x.readOwnCursor(read)
	case t.Node(home) != nil:
		if page, ok = x.readRemoteCursor(x.ctx, home, read); !ok {
			// A read removes its rows from the cursor, so a retry could silently skip a page.
			return page, katakv.Errorf(katakv.CodeUnknown,
				"node %d holds the cursor and did not respond, so rows may be lost: run FT.AGGREGATE again", home)
		}
	}
	switch {
	case page.Err != nil:
		return page, page.Err
	case page.Found:
		return page, nil
	case read.Delete:
		return page, syntax.Invalidf("Cursor does not exist")
	}
	return page, syntax.Invalidf("Cursor not found, id: %d", id)
}
