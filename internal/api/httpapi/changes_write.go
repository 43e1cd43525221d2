package httpapi

import (
	"bufio"
	"fmt"
	"net/http"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	changes "github.com/katakv/katakv/internal/ops/feed"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/datatype/json"
)

// write writes the changes that were read, one a line, and then the position behind them:
//
//	{"event":"set","transaction":"3-12","database":0,"key":"user:1","revision":"12-0","value":"Alice"}
//	{"event":"deleted","transaction":"3-13","database":0,"key":"user:1"}
//	{"event":"flushed","transaction":"3-14","database":0,"slots":[0,4095]}
//	{"position":"gQEA..."}
//
// Without changes it writes the position now and then, as a sign of life. more says that the shards have further ones.
// ended is set if the client wants no others than those that were told.
func (f *feed) write(out *bufio.Writer, more bool) (ended bool, problem *Problem) {
	user := f.exchange.user
	for i := range f.Pages {
		page := &f.Pages[i]
		err := page.Changes.Each(func(c *cdc.KeyChange) bool {
			switch {
			case c.Effect == cdc.ShardSplit:
				changes.Split(f.Position, c)
			case c.Effect != cdc.ParticipantApplied && f.Query.Dumps && f.hidden(c.Database):
			case c.Effect == cdc.KeysFlushed, c.Effect == cdc.ParticipantApplied,
				user.HasFullKeyAccess(), user.MayRead(c.Key):
				f.unconfirmed = true
				problem = f.writeChange(out, page.Shard, c)
			}
			return problem == nil
		})
		if err != nil {
			problem = problemOfFeed(err)
		}
		if problem != nil {
			return false, problem
		}
		f.Passed(page)
		if f.unconfirmed && !f.atomic && f.positionDue() { // values may take long to read
			f.writePosition(out)
		}
	}
	complete := !more && len(f.Position) == len(f.Pages) // else a shard was split off
	ended, f.beforeCut = f.OneShot && complete, f.beforeCut && !complete
	if !f.beforeCut && (f.unconfirmed || ended || f.positionDue()) {
		f.writePosition(out)
	}
	return ended, nil
}

func (f *feed) positionDue() bool { return clock.Monotonic()-f.told >= changes.CheckInterval }

// hidden reports whether plain ports do not show a database, but another database 0.
func (f *feed) hidden(database uint8) bool {
	shown := uint8(0)
	if f.exchange.api.config.Backend.Topology().Map.Settings.PlainDatabase0 == placement.DatabaseSingle {
		shown = slot.Single
	}
	return database%slot.Single == 0 && database != shown
}

func (f *feed) writePosition(out *bufio.Writer) {
	_, _ = out.WriteString(`{"position":"` + f.Position.Text(f.exchange.topology.Map.Cluster) + "\"}\n")
	f.told, f.unconfirmed = clock.Monotonic(), false
}

func (f *feed) writeChange(out *bufio.Writer, shard katakv.ShardID, c *cdc.KeyChange) (problem *Problem) {
	if c.Effect == cdc.KeySet && c.Type == json.ID && isOldKeyCopy(f.exchange.r) {
		return problemOf(errOldKeyCopy)
	}
	start := append(append(out.AvailableBuffer(), `{"event":"`...), c.Effect.Event()...)
	start = strconv.AppendUint(append(start, `","transaction":"`...), uint64(shard), 10)
	start = strconv.AppendUint(append(start, '-'), uint64(c.Index), 10)
	if start = append(start, '"'); c.CrossShard.Shards > 0 {
		start = fmt.Appendf(start, `,"xid":"%v","shards":%d`, c.CrossShard.ID, c.CrossShard.Shards)
	}
	if c.Effect == cdc.ParticipantApplied {
		_, _ = out.Write(append(start, "}\n"...))
		return nil
	}
	_, _ = out.Write(strconv.AppendUint(append(start, `,"database":`...), uint64(c.Database%slot.Single), 10))
	if c.Database == slot.Single {
		_, _ = out.WriteString(`,"single":true`)
	}
	switch c.Effect {
	case cdc.KeySet:
		_ = out.WriteByte(',')
		problem = f.writeKey(out, c)
	case cdc.KeysFlushed:
		if c.Database == 0 {
			_, _ = fmt.Fprintf(out, `,"slots":[%d,%d]`, c.Slots.First, c.Slots.Last)
		}
	default:
		_ = out.WriteByte(',')
		writeField(out, "key", c.Key)
	}
	_, _ = out.WriteString("}\n")
	return problem
}

// writeKey writes a key that was set, and its value if that is asked for.
func (f *feed) writeKey(out *bufio.Writer, c *cdc.KeyChange) *Problem {
	record := kata.Record{Key: c.Key, Revision: c.Revision, ExpireAt: c.ExpireAt, Type: c.Type, Elements: c.Size}
	writeAttributes(out, &record)
	switch {
	case c.Dump != nil:
		_, _ = out.WriteString(`,"dump":"`)
		writeBase64(out, c.Dump)
		_ = out.WriteByte('"')
		return nil
	case c.Type == json.ID && f.exchange.checkAccess(kata.GetDocument(c.Key, kata.RootPath)) != nil:
		return nil
	case c.HasValue:
		_ = out.WriteByte(',')
		writeField(out, "value", c.Value)
		return nil
	}
	if c.Type == command.TypeString {
		_, _ = out.WriteString(`,"valueBytes":` + strconv.Itoa(c.Size))
	}
	if c.Partly {
		writeChanged(out, c)
	}
	if c.HasEdits {
		writeCommands(out, c)
	}
	if !f.Query.Values || !f.HasLatest(c) {
		return nil
	}
	held := share{memory: &f.exchange.api.memory}
	defer held.shrink(0)
	f.exchange.database = c.Database
	var problem *Problem
	if read, ok := kata.GetText(c.Type, c.Key, f.exchange.topology.Map.FeatureLevel); ok {
		problem = f.writeLong(out, c, read, &held)
	} else {
		problem = f.writeElements(out, c, &held)
	}
	if problem == nil || problem.Status != http.StatusServiceUnavailable {
		return nil // what will never work, such as what the user may not do, must not end the feed for good
	}
	// The key may have become something else meanwhile. Then its value comes with a later change.
	now, failed := descriptionOf(&f.exchange.execute(kata.Describe(c.Key)).Reply)
	if failed == nil && now.Revision != c.Revision || failed != nil && failed.Code == codeNotFound {
		return nil
	}
	return problem
}

// writeLong reads and writes a string or document that the change does not hold. If the key has another revision now,
// it writes nothing: its value comes with a later change.
func (f *feed) writeLong(out *bufio.Writer, c *cdc.KeyChange, read command.Operation, held *share) *Problem {
	x := f.exchange
	if !held.grow(x.r.Context(), c.Size) {
		return problemOf(errNoMemory)
	}
	reply := &x.execute(read).Reply
	if reply.Kind == command.ReplyError {
		return problemOf(reply.Err)
	}
	record, found, err := kata.DecodeRecord(reply)
	if err != nil {
		return problemOf(katakv.Errorf(katakv.CodeInternal, "%v", err))
	}
	if found && record.Revision == c.Revision {
		_ = out.WriteByte(',')
		writeField(out, "value", record.Value)
	}
	return nil
}

// writeElements is writeLong for the first elements of a collection.
func (f *feed) writeElements(out *bufio.Writer, c *cdc.KeyChange, held *share) *Problem {
	page := &itemsPage{kind: command.ItemsOf(c.Type.String()), wanted: itemsRange{count: maxItems}}
	if page.kind == nil {
		return nil
	}
	if problem := f.exchange.readItems(page, c.Key, held); problem != nil {
		return problem
	}
	if page.record.Revision != c.Revision {
		return nil
	}
	_, _ = out.WriteString(`,"items":[`)
	page.writeItems(out, "")
	_ = out.WriteByte(']')
	return nil
}
