package ft

import (
	"bytes"
	"errors"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/searches"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/gather"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// infoBuildWait is how long FT.INFO waits for a build before it reports progress instead of an exact count. LangChain
// numbers new keys by that count, right after FT.CREATE. The wait is below the usual read timeouts of clients.
const infoBuildWait = 1500 * time.Millisecond

// run executes a command on all shards. A buildWait of zero waits for the index until the command's timeout.
func (x execution) run(args [][]byte, ix *schema.Index, buildWait time.Duration) (r *search.Request, err error) {
	begun := clock.Monotonic()
	goOn := func() bool { return x.ctx.Err() == nil && clock.Monotonic()-begun < r.Timeout }
	if r, err = search.Parse(args, ix, x.indexes.Shards(x.Database), goOn); err != nil {
		return nil, err
	}
	return r, x.indexes.Run(x.ctx, ix, r, searches.Options{Client: x.Client, Timeout: r.Timeout, BuildWait: buildWait})
}

// query is FT.SEARCH, FT.AGGREGATE and FT.TAGVALS.
func (x execution) query(ix *schema.Index) (command.Reply, error) {
	r, err := x.run(x.Args, ix, 0)
	switch {
	case err != nil:
		return command.Reply{}, err
	case r.Cursor != nil:
		return x.openCursor(ix, r)
	}
	return r.Reply(x.Protocol), nil
}

// info is FT.INFO.
func (x execution) info(ix *schema.Index) (command.Reply, error) {
	r, err := x.run(x.Args, ix, infoBuildWait)
	build, building := errors.AsType[*gather.Building](err)
	if err != nil && !building {
		return command.Reply{}, err
	}
	info := r.Info()
	if building {
		info.Building, info.Progress = true, build.Progress
	}
	info.Cursors, info.IndexCursors = x.cursors.count(ix.ID)
	info.MaxCursors = maxCursors
	return r.Reply(x.Protocol), nil
}

// explain is FT.EXPLAIN and FT.EXPLAINCLI.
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
