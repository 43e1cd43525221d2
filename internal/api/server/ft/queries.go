package ft

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/queries"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/gather"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// infoBuildWait is how long FT.INFO waits for a build before it reports progress and counts keys. That also
// keeps a polling client from scanning the keys continuously, and is below the usual read timeouts.
const infoBuildWait = 1500 * time.Millisecond

// run parses a search command, executes it on all shards, and returns the request with its result. The memory that a
// query needs is not known in advance. So run starts over with a higher limit whenever the query exceeds its memory.
// All attempts share the command's timeout. buildWait limits the wait for an index that is still being built; zero
// waits until the timeout.
func (x execution) run(args [][]byte, ix *schema.Index, buildWait time.Duration) (r *search.Request, err error) {
	begun := clock.Monotonic()
	left := func() time.Duration { return r.Timeout - (clock.Monotonic() - begun) }
	goOn := func() bool { return x.ctx.Err() == nil && left() > 0 }
	attempt := func(limit int) error {
		err := x.memory.await(x.ctx, limit, left())
		if err != nil {
			return err
		}
		if x.AwaitCapacity != nil {
			if err := x.AwaitCapacity(); err != nil {
				return err
			}
		}
		// A cursor's next batch is limited to a share of the memory that is left for cursors.
		if r.Scan != nil {
			r.Scan.CapacityBytes = x.cursors.batchCapacity()
		}
		options := queries.Options{
			Client: x.Client, Timeout: max(left(), time.Nanosecond), BuildWait: buildWait,
			Queued: clock.Monotonic() - begun,
		}
		return x.indexes.Run(x.ctx, ix, r, options)
	}
	limit := x.memory.firstLimit()
	// With more memory, a cursor that must list its next keys needs fewer passes over the index.
	if x.cursor != nil && x.cursor.scan.NeedsList() {
		limit = max(x.largeBytes/limitGrowth, limit)
	}
	var scan *search.Scan
	if x.cursor != nil {
		scan = x.cursor.scan
	}
	for {
		memory := search.Memory{Bytes: limit, Provisional: limit < x.largeBytes}
		r, err = search.ParseWithin(memory, args, ix, x.indexes.Shards(x.Database), goOn)
		if err != nil {
			return r, err
		}
		if scan != nil {
			r.Continue(scan)
		}
		err = attempt(limit)
		switch {
		case err == nil || coded(err).Code != katakv.CodeTooLarge:
			return r, err
		case memory.Provisional:
			limit = x.nextLimit(limit, r.ExpectedBytes)
		case r.Scan != nil && r.Scan.Narrow():
			scan = r.Scan
		default:
			return r, err
		}
	}
}

// runAvailable runs the search command without waiting for a rebuild, if possible. After FT.ALTER, the index with the
// previous definition remains until the new one is built. That index answers meanwhile if the query uses none of the
// added fields. Any other query waits for the build.
func (x execution) runAvailable(ix *schema.Index) (*search.Request, error) {
	previous := x.indexes.Previous(ix)
	if previous == nil || !search.IgnoresAddedFields(x.Args, previous, ix) {
		return x.run(x.Args, ix, 0)
	}
	r, err := x.run(x.Args, ix, queries.NoBuildWait)
	if _, building := errors.AsType[*gather.Building](err); building {
		return x.run(x.Args, previous, 0)
	}
	return r, err
}

// query answers FT.SEARCH, FT.AGGREGATE and FT.TAGVALS by running the command on all shards. With WITHCURSOR, it
// returns only the first page and opens a cursor for the rest.
func (x execution) query(ix *schema.Index) (command.Reply, error) {
	r, err := x.runAvailable(ix)
	switch {
	case err != nil:
		return command.Reply{}, err
	case r.Cursor != nil:
		return x.openCursor(ix, r)
	}
	return r.Reply(x.Protocol), nil
}

// infoOptions are those of Valkey. They have no effect: FT.INFO always describes all shards.
var infoOptions = []string{"LOCAL", "PRIMARY", "CLUSTER", "ALLSHARDS", "SOMESHARDS", "CONSISTENT", "INCONSISTENT"}

// info answers FT.INFO with the definition of an index, its statistics from all shards, and this node's cursor counts.
// Unlike a search, it waits only briefly for an index that is being built. It then reports the progress of the build,
// and sends a second request to count the keys.
func (x execution) info(ix *schema.Index) (command.Reply, error) {
	for _, option := range x.Args[2:] {
		if !slices.Contains(infoOptions, strings.ToUpper(string(option))) {
			return command.Reply{}, syntax.ErrArguments(x.Args[0])
		}
	}
	r, err := x.run(x.Args[:2], ix, infoBuildWait)
	build, building := errors.AsType[*gather.Building](err)
	if err != nil && !building {
		return command.Reply{}, err
	}
	info := r.Info()
	if building {
		info.Building, info.Progress = true, build.Progress
		counted := cmp.Or(x.indexes.Previous(ix), ix) // after FT.ALTER, the previous index saves a scan of the keys
		if err := x.indexes.Run(x.ctx, counted, r, queries.Options{Client: x.Client}); err != nil {
			return command.Reply{}, err
		}
	}
	info.Cursors, info.IndexCursors = x.cursors.count(func(opened *schema.Index) bool {
		return opened.Name == ix.Name && opened.Database == ix.Database
	})
	info.MaxCursors = maxCursors
	return r.Reply(x.Protocol), nil
}

// explain answers FT.EXPLAIN and FT.EXPLAINCLI with a description of the parsed query, without contacting any shard.
// FT.EXPLAIN returns one string, and FT.EXPLAINCLI an array of its lines.
func (x execution) explain(ix *schema.Index) (command.Reply, error) {
	r, err := search.Parse(x.Args, ix, 1, nil)
	if err != nil {
		return command.Reply{}, err
	}
	text := []byte(r.Explain())
	if x.Spec.Name == "ft.explaincli" {
		return command.TextsReply(bytes.Split(text, []byte("\n"))), nil
	}
	return command.BulkReply(text), nil
}
