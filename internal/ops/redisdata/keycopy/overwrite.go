package keycopy

import (
	"context"
	"fmt"

	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// Overwriting is what a first copy would do to the keys that the target already has.
type Overwriting struct {
	// Keys counts the target's keys in the databases that are copied. Deleted counts those that the source lacks; the
	// others are replaced.
	Keys, Deleted int64
}

// confirmOverwrite lets the user approve a first copy into a target that already has keys. It counts the target's keys
// and those that would be deleted because the source lacks them, and passes the counts to ConfirmOverwrite, whose error
// ends the run.
func (r *run) confirmOverwrite(ctx context.Context) error {
	if r.config.ConfirmOverwrite == nil {
		return nil
	}
	r.config.OnNote("counting the keys that would be deleted")
	var o Overwriting
	w := &worker{run: r, sources: map[*master]*remote.Conn{}}
	defer w.disconnect()
	for _, n := range r.config.Source.Databases() {
		if err := o.addDatabase(ctx, w, n); err != nil {
			return err
		}
	}
	return r.config.ConfirmOverwrite(o)
}

// addDatabase counts the target's keys in one database, and those of them that the source lacks, which the copy would
// delete. It looks the keys up in batches, each at the source master that owns their slots.
func (o *Overwriting) addDatabase(ctx context.Context, w *worker, database int) error {
	r, pending := w.run, map[*master][]string{}
	lookUp := func(m *master) error {
		conn, err := w.connect(ctx, m, 0) // countAbsent selects the database, which the source may lack
		if err != nil {
			return err
		}
		absent, err := countAbsent(ctx, conn, database, pending[m])
		o.Deleted += int64(absent)
		delete(pending, m)
		return err
	}
	for key, err := range r.config.Target.Keys(ctx, r.databaseFor(database)) {
		if err != nil {
			return fmt.Errorf("list the keys of %s: %w", r.config.Target.Name(), err)
		}
		o.Keys++
		m := r.masters.of(key)
		if pending[m] = append(pending[m], key); len(pending[m]) == remote.ScanCount {
			if err := lookUp(m); err != nil {
				return err
			}
		}
	}
	for m := range pending {
		if err := lookUp(m); err != nil {
			return err
		}
	}
	return nil
}

// checkUnused returns [ErrInUse] if a database of a target has keys.
func checkUnused(ctx context.Context, target Target, database int) error {
	keys, err := target.Count(ctx, database)
	switch {
	case err != nil:
		return fmt.Errorf("count the keys of %s: %w", target.Name(), err)
	case keys > 0:
		return remote.Permanentf("%w: %s has %s in database %d",
			ErrInUse, target.Name(), english.Count(keys, "key"), database)
	}
	return nil
}
