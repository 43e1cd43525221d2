package queries

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/syntax"
)

// flushesKey is a sorted set of the flushes with a request id that have dropped their indexes, by time. It takes the
// place of keys with a TTL, which internal databases cannot have.
var flushesKey = []byte("flushes")

// DropAll removes the search indexes of one database, or of all, after FLUSHDB or FLUSHALL. id is the flush's request
// id, or nil.
//
// A retry of the flush gets the stored reply and deletes no keys. It must finish an interrupted drop, but must not drop
// the indexes that were created after the first attempt had ended. So the sorted set flushesKey records each finished
// drop for as long as request ids are retained.
func (s *Service) DropAll(ctx context.Context, database uint8, all bool, id *command.Idempotent) *katakv.Error {
	if s.cfg.Topology().Map == nil {
		return nil
	}
	if id == nil || !s.definitionsHaveLeader() {
		return s.dropAll(ctx, database, all)
	}
	ask := func(name string, args ...[]byte) command.Reply {
		op := command.New(name, append([][]byte{flushesKey}, args...)...)
		op.DB = slot.Indexes
		return s.asker(ctx)(op)
	}
	now, flush := clock.Wall(), fmt.Appendf(nil, "%d %t %s", database, all, id.ID)
	retention := cmp.Or(s.cfg.Topology().Map.Settings.RequestRetention, katakv.DefaultRequestRetention)
	forgotten, finished := now.Add(-retention), ask("zscore", flush)
	if finished.Err != nil {
		return errIndexesRemain(finished.Err)
	}
	if at, found := syntax.ParseDouble(finished.Bulk); found && int64(at) > forgotten.UnixMilli() {
		return nil
	}
	if err := s.dropAll(ctx, database, all); err != nil {
		return err
	}
	if err := ask("zadd", score(now), flush).Err; err != nil {
		return errIndexesRemain(err)
	}
	ask("zremrangebyscore", []byte("-inf"), score(forgotten)) // on an error, the next flush trims the set
	return nil
}

func (s *Service) definitionsHaveLeader() bool {
	_, leader := s.cfg.Topology().ShardAt(slot.In(slot.Indexes, nil))
	return leader != 0
}

// dropAll removes the search indexes of one database, or of all, after a flush. If this node knows of no index, it
// succeeds even while the shard with the definitions is unavailable, so that flushes do not depend on that shard in a
// cluster without search.
func (s *Service) dropAll(ctx context.Context, database uint8, all bool) *katakv.Error {
	// suspect means that the cached definitions may be outdated.
	if s.catalog.Load().Len() == 0 && !s.suspect.Load() {
		if !s.definitionsHaveLeader() {
			return nil
		}
		if c, err := s.Catalog(ctx); err != nil || c.Len() == 0 {
			return nil
		}
	}
	drop := func(e *definitions.Edit) *katakv.Error { e.DropAll(database, all); return nil }
	if err := s.update(ctx, drop); err != nil {
		return errIndexesRemain(err)
	}
	return nil
}

func errIndexesRemain(cause *katakv.Error) *katakv.Error {
	return katakv.Errorf(katakv.CodeUnknown,
		"the keys are deleted, but search indexes may remain (%s): retry the command", cause.Message)
}

func score(t time.Time) []byte { return strconv.AppendInt(nil, t.UnixMilli(), 10) }
