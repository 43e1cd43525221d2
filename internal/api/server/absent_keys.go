package server

import (
	"context"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// absentKeys holds the watched keys of a connection that were absent, each with its [txn.Watched.AbsentSince].
// Shards only remember their latest writes, so a goroutine regularly confirms that the keys were not written, and
// advances the indexes. A WATCH may then last for any time, however busy the shard is.
type absentKeys struct {
	stop context.CancelFunc
	mu   struct {
		sync.Mutex
		since map[watchedKey]katakv.Index
	}
}

// newAbsentKeys returns an empty set for the absent keys that a connection watches. Shards remember only their latest
// writes, so a goroutine periodically confirms that the keys are still unwritten. It ends when stop is called, or when
// a key has changed, because EXEC then aborts anyway.
func newAbsentKeys(s *Server) *absentKeys {
	ctx, stop := context.WithCancel(s.ctx)
	a := &absentKeys{stop: stop}
	a.mu.since = make(map[watchedKey]katakv.Index)
	s.group.Go(func() {
		ticks := clock.NewTicker(txn.WatchRenewal)
		defer ticks.Stop()
		for unchanged := true; unchanged; {
			select {
			case <-ticks.C:
				unchanged = a.renew(ctx, s.config.Backend)
			case <-ctx.Done():
				return
			}
		}
	})
	return a
}

func (a *absentKeys) set(key watchedKey, since katakv.Index) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.since[key] = since
}

// since returns the log index since which a watched key is known to be absent, or zero. a may be nil.
func (a *absentKeys) since(key watchedKey) katakv.Index {
	if a == nil {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.since[key]
}

// renew asks the shards whether the watched keys are still absent, and advances the log index since which each is known
// to be. It returns false if a key may have been written: that key keeps its old index, which aborts EXEC. Keys whose
// shard does not answer keep their indexes until the next renewal.
func (a *absentKeys) renew(ctx context.Context, backend Backend) (unchanged bool) {
	calls := a.renewals()
	backend.Run(ctx, router.Batch{Mode: router.Forward, Calls: calls, Session: &session.Session{}})
	for i := range calls {
		op := &calls[i].Operation
		for k, state := range calls[i].Reply.Array {
			since := txn.WatchedAs(nil, state.Int).AbsentSince
			if since == 0 {
				return false
			}
			a.set(watchedKey{op.DB, string(op.Key(k))}, since)
		}
	}
	return true
}

// renewals returns the reads that check whether the watched keys are still absent: one for each database and slot, so
// that each goes to a single shard.
func (a *absentKeys) renewals() (calls []router.Call) {
	type place struct {
		database uint8
		slot     katakv.Slot
	}
	groups := make(map[place][]txn.Watched)
	a.mu.Lock()
	for key, since := range a.mu.since {
		w := txn.Watched{Key: []byte(key.key), AbsentSince: since}
		at := place{key.database, slot.In(key.database, w.Key)}
		groups[at] = append(groups[at], w)
	}
	a.mu.Unlock()
	for at, keys := range groups {
		op := txn.Watch(keys)
		op.DB = at.database
		calls = append(calls, router.Call{Operation: op})
	}
	return calls
}
