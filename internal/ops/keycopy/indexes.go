package keycopy

import (
	"context"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
	"github.com/katakv/katakv/internal/ops/keycopy/searchindex"
)

// indexAttempts outlast a failover. GiveUpAfter does not end the retries, because the copying of keys keeps succeeding.
const indexAttempts = 20

// copyIndexes recreates the source's search indexes at the target, and returns them.
func (r *run) copyIndexes(ctx context.Context) (all []searchindex.Index, err error) {
	if _, ok := r.config.Target.(Searchable); !ok {
		return nil, nil
	}
	source := r.masters.all[0]
	err = r.insist(ctx, func() (err error) {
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

// createIndexes reports what the target does not take. The keys are copied all the same.
func (r *run) createIndexes(ctx context.Context, all []searchindex.Index) error {
	// An index of Redis is never dropped: it may have options that FT.INFO hides, and TEMPORARY deletes its keys.
	target, ok := r.config.Target.(Restartable)
	replace := !ok || target.Durable()
	reported, leftOut := r.progress().LeftOut, []string(nil)
	for _, ix := range all {
		attempts := 0
		err := r.insist(ctx, func() error {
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
	if len(all) > 0 && r.masters != nil {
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

// awaitIndexes copies the definitions until the target has built all, so that clients can search after the cutover.
func (r *run) awaitIndexes(ctx context.Context) error {
	all, err := r.copyIndexes(ctx)
	waited := false
	for len(all) > 0 && err == nil {
		building, attempts := false, 0
		err = r.insist(ctx, func() (err error) {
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
