package keycopy

import (
	"context"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/searchindex"
)

// indexAttempts bounds the retries of a command on a search index, and is enough to outlast a failover. GiveUpAfter
// would not end them, because the copying of keys keeps succeeding.
const indexAttempts = 20

// copyIndexes reads the source's search index definitions, recreates them at the target, and returns them. It runs at
// the start and again before the cutover. An index that has disappeared from the source in between is only reported,
// not dropped.
func (r *run) copyIndexes(ctx context.Context) (all []searchindex.Index, err error) {
	if _, ok := r.config.Target.(Searchable); !ok {
		return nil, nil
	}
	source := r.masters.all[0]
	err = r.retry(ctx, func() (err error) {
		all, err = searchindex.Read(ctx, source.Server)
		return err
	})
	if err != nil {
		return nil, err
	}
	if len(all) > 0 && len(r.indexes) == 0 && !source.info.IsKataKV() {
		r.config.OnNote("search indexes are recreated from FT.INFO, which hides PHONETIC and TEMPORARY. " +
			"Older servers also hide EF_RUNTIME and aliases. If you use these, check the new indexes")
	}
	for _, ix := range r.indexes {
		same := func(other searchindex.Index) bool { return other.Name == ix.Name && other.Database == ix.Database }
		if ix.Name != "" && !slices.ContainsFunc(all, same) {
			r.config.OnNote(fmt.Sprintf("%v is gone from the source: drop its copy with FT.DROPINDEX", ix))
		}
	}
	r.indexes = all
	return all, r.createIndexes(ctx, all)
}

// createIndexes creates search indexes at the target, and copies the source's default query dialect. What the target
// rejects does not fail the run: it is listed in Progress.LeftOut, and reported to the user once.
func (r *run) createIndexes(ctx context.Context, all []searchindex.Index) error {
	// Only a KataKV target has its conflicting indexes replaced. An index of Redis (not Durable) is never dropped: it
	// may have options that FT.INFO hides, and dropping a TEMPORARY index deletes its keys.
	target, ok := r.config.Target.(Restartable)
	replace := !ok || target.Durable()
	reported, leftOut := r.progress().LeftOut, []string(nil)
	for _, ix := range all {
		attempts := 0
		err := r.retry(ctx, func() error {
			problems, err := searchindex.Create(ctx, r.executorFor(ix.Database), ix, replace)
			if attempts++; err != nil && attempts == indexAttempts {
				problems, err = []string{err.Error()}, nil
			}
			leftOut = append(leftOut, problems...)
			return err
		})
		if err != nil {
			return err
		}
	}
	if len(all) > 0 && r.masters != nil { // an RDB file has no masters
		problems, err := searchindex.CopyDialect(ctx, r.masters.all[0].Server, r.executorFor(all[0].Database))
		if err != nil {
			problems = []string{"the default search dialect: " + err.Error()}
		}
		leftOut = append(leftOut, problems...)
	}
	for _, problem := range leftOut {
		if !slices.Contains(reported, problem) {
			r.config.OnNote("LEFT OUT: " + problem)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.progress.LeftOut = leftOut
	return nil
}

// awaitIndexes copies the search index definitions, and polls until the target has built every index, so that clients
// can search right after the cutover. If it had to wait, it starts over, since the source may have new indexes by then.
func (r *run) awaitIndexes(ctx context.Context) error {
	all, err := r.copyIndexes(ctx)
	waited := false
	for len(all) > 0 && err == nil {
		building, attempts := false, 0
		err = r.retry(ctx, func() (err error) {
			building, err = searchindex.Building(ctx, r.executorFor(all[0].Database), all[0].Name)
			if attempts++; err != nil && attempts == indexAttempts {
				return remote.Permanentf("check %v before the cutover: %w", all[0], err)
			}
			return err
		})
		if !building {
			all = all[1:]
			continue
		}
		if !waited {
			r.config.OnNote("the cutover waits until the search indexes are built")
		}
		waited, err = true, clock.Sleep(ctx, lagInterval)
	}
	if err != nil || !waited {
		return err
	}
	return r.awaitIndexes(ctx) // the source may have new ones by now
}

// executorFor executes commands in the target's database for one of the source's.
func (r *run) executorFor(database int) remote.Executor {
	return r.config.Target.(Searchable).Executor(r.databaseFor(database))
}
