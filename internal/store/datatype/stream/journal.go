package stream

import (
	"strconv"

	"github.com/katakv/katakv/internal/store/collection"
)

// journal records the changes of a stream as [collection.Edits]. They leave out when consumers were last seen.
type journal struct{ *collection.Journal }

func (j journal) added(id ID, fields [][]byte) {
	if j.Journal != nil {
		j.Record("XADD", append([][]byte{id.AppendText(nil)}, fields...)...)
	}
}

func (j journal) deleted(id ID) {
	if j.Journal != nil {
		j.Record("XDEL", id.AppendText(nil))
	}
}

func (j journal) trimmed(left int) {
	if j.Journal != nil {
		j.Record("XTRIM", []byte("MAXLEN"), decimal(int64(left)))
	}
}

// positioned records XGROUP CREATE or SETID.
func (j journal) positioned(subcommand string, g *Group) {
	if j.Journal != nil {
		j.group(subcommand, g, g.LastID.AppendText(nil), []byte("ENTRIESREAD"), decimal(g.EntriesRead))
	}
	g.journaled = groupPosition{g.LastID, g.EntriesRead}
}

func (j journal) group(subcommand string, g *Group, args ...[]byte) {
	if j.Journal != nil {
		j.Record("XGROUP", append([][]byte{[]byte(subcommand), g.Name}, args...)...)
	}
}

func (j journal) delivered(g *Group, p Pending) {
	if j.Journal != nil {
		j.Record("XCLAIM", g.Name, p.Consumer.Name, decimal(0), p.ID.AppendText(nil), []byte("TIME"),
			decimal(p.DeliveredAt), []byte("RETRYCOUNT"), decimal(int64(p.Deliveries)), []byte("FORCE"),
			[]byte("JUSTID"))
	}
}

func (j journal) acknowledged(g *Group, id ID) {
	if j.Journal != nil {
		j.Record("XACK", g.Name, id.AppendText(nil))
	}
}

// groupPosition is how far a group has read.
type groupPosition struct {
	last ID
	read int64
}

func decimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
