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

// openCursor returns the first page of an aggregation, and keeps a cursor if more follow.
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

// fill computes batches until a cursor has more than a page, so that the last page is known as such. If a FILTER drops
// so many rows that this takes until the timeout, a shorter page will do.
func (x execution) fill(c *cursor) error {
	for begun := clock.Monotonic(); c.scan != nil && len(c.rows) <= c.Rows && c.rowBytes <= maxPageBytes; {
		if clock.Monotonic()-begun > c.timeout {
			if len(c.rows) == 0 {
				return search.ErrTimeout
			}
			break
		}
		x.cursor = c
		database := uint8(c.index.Database)
		x.Call = &Call{Args: c.args, Database: database, Client: x.Client, AwaitCapacity: x.AwaitCapacity}
		_, err := x.runAvailable(c.index)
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

// successorOf returns the current definition of an index, which FT.ALTER may have extended.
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

// readOwnCursor answers a read of one of this node's cursors. The reader names the index by its current ID.
func (x execution) readOwnCursor(r cursorRead) cursorPage {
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

// readCursor is FT.CURSOR READ index cursor [COUNT count].
func (x execution) readCursor(ix *schema.Index) (command.Reply, error) {
	var read cursorRead
	// redis-py also repeats MAXIDLE, which stays what FT.AGGREGATE has set.
	for option := range slices.Chunk(x.Args[4:], 2) {
		switch n, ok := syntax.ParseWholeNumber(option[len(option)-1]); {
		case ok && n >= 0 && syntax.EqualFold(option[0], "count"):
			read.Rows = int(n)
		case !ok || !syntax.EqualFold(option[0], "maxidle"):
			return command.Reply{}, syntax.Invalidf("Bad arguments for FT.CURSOR READ: expected COUNT and a number")
		}
	}
	return x.pageReply(x.askCursor(ix, read))
}

// deleteCursor is FT.CURSOR DEL index cursor.
func (x execution) deleteCursor(ix *schema.Index) (command.Reply, error) {
	_, err := x.askCursor(ix, cursorRead{Delete: true})
	return command.OKReply(), err
}

// askCursor completes a read from the command's arguments, and sends it to the cursor's node.
func (x execution) askCursor(ix *schema.Index, read cursorRead) (page cursorPage, _ error) {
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
