package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
)

const (
	// engineName is the directory, within the scratch directory, of the engine in which the state is rebuilt.
	engineName = "engine"
	// BackupName is the directory, within the scratch directory, of the backup that is made of that state.
	BackupName = "backup"
)

// RestoreOptions configures [Archive.Restore] and [Archive.Verify]. All fields but Fatal may be zero.
type RestoreOptions struct {
	// Keep selects keys by their database and name. Nil keeps all keys. Users and scripts are restored only with nil.
	Keep func(database uint8, key []byte) bool
	// Release is the program's release, for the manifest of the backup.
	Release string
	// OnProgress is called now and then with how much has been read of the plan's CopyBytes and ChangeBytes together.
	OnProgress func(bytes int64)
	// OnDamage is called when a copy is damaged and the plan begins anew from an older one.
	OnDamage func(error)
	// OnExport is called now and then while the backup is written.
	OnExport func(backup.Counts)
	// Fatal is called when the scratch directory can no longer be written, as when the disk is full. It must end the
	// process.
	Fatal func(error)
}

// Restore rebuilds the state of a plan below the directory dir, and makes a backup of it in dir/[BackupName], which
// [backup.Restore] writes into a cluster. What an interrupted call has left there is replaced.
func (a *Archive) Restore(ctx context.Context, p *Plan, dir string, o RestoreOptions) (*backup.Manifest, error) {
	path := filepath.Join(dir, BackupName)
	if err := os.RemoveAll(path); err != nil {
		return nil, fmt.Errorf("remove what an earlier restore has left: %w", err)
	}
	var manifest *backup.Manifest
	// A corrupt or missing copy can be replaced by an older copy and more changes. Corrupt changes cannot, because an
	// older copy needs them too. Each round excludes one more copy, so the loop ends. It starts with an empty engine,
	// since a replay is unusable after an error.
	for damaged := make(map[copyID]bool); ; {
		err := a.rebuild(ctx, p, dir, &o, nil, func(view engine.Reader) (err error) {
			source := &rebuilt{view: view, plan: p, cluster: a.cluster, keep: o.Keep}
			options := backup.SaveOptions{Release: o.Release, OnProgress: o.OnExport}
			manifest, err = backup.Save(ctx, path, source, options)
			return err
		})
		problem, ok := errors.AsType[*copyError](err)
		if !ok || !errors.Is(err, errDamaged) && !errors.Is(err, ErrNoObject) {
			return manifest, err
		}
		damaged[problem.copyID] = true
		older, planning := a.plan(ctx, &p.Cut, &p.ClusterMetadata, func(at copyID, _ bool) bool { return !damaged[at] })
		if planning != nil {
			return nil, fmt.Errorf("%w; and without that copy: %w", err, planning)
		}
		if p = older; o.OnDamage != nil {
			o.OnDamage(err)
		}
	}
}

// copyError says that a copy could not be installed.
type copyError struct {
	copyID
	err error
}

// Error names the copy.
func (e *copyError) Error() string {
	return fmt.Sprintf("restore %v from its copy at %d: %v", e.shard, e.index, e.err)
}

// Unwrap returns the reason.
func (e *copyError) Unwrap() error { return e.err }

// rebuild rebuilds the state of a plan in a new engine below dir, calls use with a view of it, and removes the engine.
func (a *Archive) rebuild(
	ctx context.Context, p *Plan, dir string, o *RestoreOptions, check *checker, use func(engine.Reader) error,
) (err error) {
	path := filepath.Join(dir, engineName)
	if err := errors.Join(os.RemoveAll(path), os.MkdirAll(path, 0o700)); err != nil {
		return fmt.Errorf("create the restore's working directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(path)) }()
	e, err := pebble.Open(path, pebble.ToolOptions(o.Fatal))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, e.Close()) }()
	r := &rebuilding{archive: p.archive, plan: p, options: o, replay: kv.NewReplay(e), engine: e, check: check}
	for i := range p.bases {
		if err := r.rebuildFrom(ctx, &p.bases[i]); err != nil {
			return err
		}
	}
	// A restore point may fall inside a cross-shard transaction. Its outcome depends on which participants had logged
	// it at the cut, so it can be decided only now that every shard is there. Deciding earlier could abort a
	// transaction that a client saw succeed.
	if err := r.replay.FinishTransactions(); err != nil {
		return err
	}
	view := e.NewSnapshot()
	defer func() { err = errors.Join(err, view.Close()) }()
	return use(view)
}

// rebuilding is a plan that is being carried out.
type rebuilding struct {
	archive *Archive
	plan    *Plan
	options *RestoreOptions
	replay  *kv.Replay
	engine  engine.Engine
	read    int64 // bytes of copies and changes
	check   *checker
}

func (r *rebuilding) progressed(bytes int64) {
	if r.read += bytes; r.options.OnProgress != nil {
		r.options.OnProgress(r.read)
	}
}

// rebuildFrom restores the shards that depend on one base copy. It installs the copy, and replays the archived changes
// of its shard, and of the shards split from it, as far as the plan needs them. Copies must be processed in the plan's
// order: one can be installed only once no other shard has its slots, and the replay of an older copy drops the shards
// that are rebuilt from newer ones.
func (r *rebuilding) rebuildFrom(ctx context.Context, b *base) error {
	c := &b.copy
	err := r.replay.Install(c.Shard, c.Slots, func(add func([]byte) error) error {
		return r.archive.ReadCopy(ctx, c, func(data []byte) error {
			r.progressed(int64(len(data)))
			return add(data)
		})
	})
	if err != nil {
		return &copyError{copyID{c.Shard, c.Index}, err}
	}
	// A child exists in the replay only once its parent's split entry is applied. From there their slots are disjoint,
	// so each shard can be replayed to its end before the next one starts.
	for following := []katakv.ShardID{c.Shard}; len(following) > 0; {
		shard := following[0]
		children, err := r.follow(ctx, b, shard)
		if err != nil {
			return fmt.Errorf("restore %v: %w", shard, err)
		}
		following = append(following[1:], children...)
	}
	return nil
}

// errShardNotNeeded ends the replay of a shard that has split off all slots that are rebuilt from the current copy.
var errShardNotNeeded = errors.New("no more changes are needed")

// follow replays the archived changes of one shard during a restore from the base copy b. It returns the shards that
// were split off during the replay and are rebuilt from b too. The caller must replay those next.
func (r *rebuilding) follow(ctx context.Context, b *base, shard katakv.ShardID) (children []katakv.ShardID, err error) {
	end := r.plan.end(b, shard)
	apply := func(index katakv.Index, payload []byte) error {
		child, err := r.replay.Apply(shard, index, payload)
		if err != nil || child == 0 {
			return err
		}
		// The entry was a split. A half without any of b's shards is rebuilt from a newer copy. It must be dropped, or
		// it would occupy the slots into which that copy is installed.
		if b.needs(*r.replay.Meta(child).Slots) {
			children = append(children, child)
		} else if err := r.replay.Drop(child); err != nil {
			return err
		}
		if !b.needs(*r.replay.Meta(shard).Slots) {
			return errShardNotNeeded
		}
		return nil
	}
	// A verification stops at each copy on the way, to compare checksums. In a restore, r.check is nil and end is the
	// only stop.
	for _, stop := range append(r.check.indexes(shard, r.replay.Meta(shard).Applied, end), end) {
		err := r.changes(ctx, shard, stop, apply)
		if errors.Is(err, errShardNotNeeded) {
			break
		}
		if err == nil {
			err = r.check.compare(ctx, r, shard)
		}
		if err != nil {
			return nil, err
		}
	}
	if !slices.ContainsFunc(b.shards, func(p Position) bool { return p.Shard == shard }) {
		return children, r.replay.Drop(shard) // it is rebuilt from a newer copy
	}
	return children, nil
}

// needs reports whether the slots include a shard that is rebuilt from the copy.
func (b *base) needs(slots slot.Range) bool {
	return slices.ContainsFunc(b.shards, func(p Position) bool { return contains(slots, p.Slots) })
}

// changes applies the changes of a shard that it does not have yet, up to an index.
func (r *rebuilding) changes(
	ctx context.Context, shard katakv.ShardID, to katakv.Index, apply func(katakv.Index, []byte) error,
) error {
	err := r.archive.changes(ctx, shard, r.replay.Meta(shard).Applied+1, to, apply,
		func(p *ChangeObject) { r.progressed(p.Size) })
	if err != nil {
		return err
	}
	// The archive omits entries without effects, so the last change may be before to. The chain of objects covers all
	// indexes up to there, which proves that none is missing.
	return r.replay.Advance(shard, to)
}
