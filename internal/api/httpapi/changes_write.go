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

// write sends the changes in f.Pages that the user may see, one per line, and then the position from which the client
// can resume after them:
//
//	{"event":"set","transaction":"3-12","database":0,"key":"user:1","revision":"12-0","value":"Alice"}
//	{"event":"deleted","transaction":"3-13","database":0,"key":"user:1"}
//	{"event":"flushed","transaction":"3-14","database":0,"slots":[0,4095]}
//	{"position":"gQEA..."}
//
// Without changes it writes the position periodically, as a heartbeat. An atomic feed writes positions only at cuts,
// which are consistent across shards. more says that the shards have further changes. ended is set once a feed with
// follow=false has caught up.
func (f *feed) write(out *bufio.Writer, more bool) (ended bool, problem *Problem) {
	user := f.exchange.user
	for i := range f.Pages {
		page := &f.Pages[i]
		err := page.Changes.Each(func(c *cdc.KeyChange) bool {
			switch {
			case c.Effect == cdc.ShardSplit:
				changes.Split(f.Position, c) // adds the new shard to the position, so that it is read from now on
			case c.Effect != cdc.ParticipantApplied && !user.MayUseDatabase(c.Database):
			// With dumps=true, only the databases of the plain port are reported.
			case c.Effect != cdc.ParticipantApplied && f.Query.Dumps && f.hidden(c.Database):
			case c.Effect == cdc.KeysFlushed, c.Effect == cdc.ParticipantApplied,
				user.HasFullKeyAccess(), user.MayRead(c.Key):
				f.unconfirmed = true // a position must follow this change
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
		f.Advance(page)
		if f.unconfirmed && !f.atomic && f.positionDue() { // values may take long to read
			f.writePosition(out)
		}
	}
	complete := !more && len(f.Position) == len(f.Pages) // else a shard was split off
	// An atomic feed has reached its cut once all shards are read completely.
	ended, f.beforeCut = f.OneShot && complete, f.beforeCut && !complete
	if !f.beforeCut && (f.unconfirmed || ended || f.positionDue()) {
		f.writePosition(out)
	}
	return ended, nil
}

func (f *feed) positionDue() bool { return clock.Monotonic()-f.positionSent >= changes.CheckInterval }

// hidden reports whether a database is the one of the two databases 0 that plain ports do not show: the sharded one or
// the single-slot one (slot.Single), depending on the setting plain-database-0.
func (f *feed) hidden(database uint8) bool {
	shown := uint8(0)
	if f.exchange.api.config.Backend.Topology().Map.Settings.PlainDatabase0 == placement.DatabaseSingle {
		shown = slot.Single
	}
	return database%slot.Single == 0 && database != shown
}

func (f *feed) writePosition(out *bufio.Writer) {
	_, _ = out.WriteString(`{"position":"` + f.Position.Text(f.exchange.topology.Map.Cluster) + "\"}\n")
	f.positionSent, f.unconfirmed = clock.Monotonic(), false
}

// writeChange writes one CDC event as a line of JSON. Its field "transaction" is the shard and the log index, which
// changes that took effect together have in common.
func (f *feed) writeChange(out *bufio.Writer, shard katakv.ShardID, c *cdc.KeyChange) (problem *Problem) {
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
	// slot.Single is the internal number of the plain port's own database 0. It is shown as 0, with "single".
	_, _ = out.Write(strconv.AppendUint(append(start, `,"database":`...), uint64(c.Database%slot.Single), 10))
	if c.Database == slot.Single {
		_, _ = out.WriteString(`,"single":true`)
	}
	switch c.Effect {
	case cdc.KeySet:
		_ = out.WriteByte(',')
		problem = f.writeKey(out, c)
	case cdc.KeysFlushed:
		// Only database 0 is sharded, so that a shard flushes just a range of its slots.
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

// writeKey writes the fields of a CDC "set" event: the key's attributes and, as far as the client has asked for them,
// its DUMP payload, changed elements or value. A value that the change does not contain is read from the key's current
// state. The result is an error only if that read fails temporarily, so that the client resumes and retries.
func (f *feed) writeKey(out *bufio.Writer, c *cdc.KeyChange) *Problem {
	record := kata.Record{Key: c.Key, Revision: c.Revision, ExpireAt: c.ExpireAt, Type: c.Type, Elements: c.Size}
	writeAttributes(out, &record)
	switch {
	case c.Dump != nil:
		_, _ = out.WriteString(`,"dump":"`)
		writeBase64(out, c.Dump)
		_ = out.WriteByte('"')
		return nil
	// A user who may not read JSON documents gets the event without the value.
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
	if c.HasElements {
		writeChanged(out, c)
	}
	if c.HasEdits {
		writeCommands(out, c)
	}
	// If these pages have a later change of the key, the value of this one no longer exists.
	if !f.Query.Values || !f.HasLatest(c) {
		return nil
	}
	held := f.exchange.api.newShare()
	defer held.release()
	f.exchange.database = c.Database
	var problem *Problem
	if read, ok := kata.GetText(c.Type, c.Key); ok {
		problem = f.writeValue(out, c, read, &held)
	} else {
		problem = f.writeElements(out, c, &held)
	}
	if problem == nil || problem.Status != http.StatusServiceUnavailable {
		return nil // a permanent error, such as a missing permission, would stop the feed here on every resume
	}
	// The read may have failed because the key was replaced or deleted meanwhile. Then its value comes with a later
	// change.
	now, failed := descriptionOf(&f.exchange.execute(kata.Describe(c.Key)).Reply)
	if failed == nil && now.Revision != c.Revision || failed != nil && failed.Code == codeNotFound {
		return nil
	}
	return problem
}

// writeValue adds the field "value" to a CDC event whose change does not contain the string or document, by reading the
// key's current value. If the key has another revision by now, it writes nothing: the value comes with a later event.
func (f *feed) writeValue(out *bufio.Writer, c *cdc.KeyChange, read command.Operation, held *share) *Problem {
	x := f.exchange
	if !held.holdReply(x.r.Context(), c.Size) {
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

// writeElements adds the field "items" to a CDC event, by reading the first page of the collection's current elements.
// If the key has another revision by now, it writes nothing: the elements come with a later event.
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
