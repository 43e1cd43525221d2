package redisfiles

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	// OriginalsName is the subdirectory of Redis's dir for the files that snapshots have replaced, if they may have
	// been a backup.
	OriginalsName = "katakv-originals"

	// MaxExpendable is how many of the node's own snapshots are kept. Each start after a crash adds one, so without a
	// limit they would fill the disk.
	MaxExpendable = 5
	// maxExpendableBytes bounds their size. The oldest does not count, so that the small snapshots which follow a
	// mistaken flush do not displace it.
	maxExpendableBytes = 1 << 30
)

// Kept describes an RDB file or an AOF below [OriginalsName].
type Kept struct {
	// Path is that of the RDB file, the manifest or the single AOF, relative to OriginalsName.
	Path  string        `json:"path"`
	AOF   bool          `json:"aof,omitempty"`
	Files []Fingerprint `json:"files"`
	// Written is the time of the data.
	Written time.Time `json:"written"`
	// Expendable is set for a snapshot of this node that nobody has written back. Only those are ever deleted.
	Expendable bool `json:"expendable,omitempty"`
}

// Location returns the full path of k, given Redis's dir.
func (k Kept) Location(dir string) string { return filepath.Join(dir, OriginalsName, k.Path) }

// Open opens the kept files, given Redis's dir. It fails if their contents have changed.
func (k Kept) Open(ctx context.Context, dir string) (*Set, error) {
	path := k.Location(dir)
	if !filepath.IsLocal(k.Path) {
		return nil, fmt.Errorf("%s is not in %s", path, OriginalsName)
	}
	set, err := openAs(path, k.AOF)
	if err != nil {
		return nil, err
	}
	files, err := set.Fingerprints(ctx, k.Files)
	if err == nil && (set.Missing != nil || !SameData(files, k.Files)) {
		err = fmt.Errorf("%s has changed since it was kept", path)
	}
	return set.closeOnError(err)
}

func openAs(path string, isAOF bool) (*Set, error) {
	if isAOF {
		return OpenAOF(path)
	}
	set := &Set{}
	return set.closeOnError(set.add(path))
}

// keep saves the files that a snapshot is about to replace, unless they are replaceable or their data is kept already.
// originals is the directory for them, relative to OriginalsName.
func (p *Publisher) keep(ctx context.Context, old found, originals string) error {
	if len(old.paths) == 0 || old.areAmong(p.Replaceable, Fingerprint.isUntouched) {
		return nil
	}
	kept := Kept{
		AOF: old.aof, Files: old.files, Written: LastWritten(old.files),
		Expendable: old.areAmong(p.Record.Snapshots, Fingerprint.isSameFile),
	}
	if old.readable && p.renewKept(ctx, kept) {
		return nil
	}
	paths := old.paths
	if old.aof && hasManifest(p.Settings.ManifestPath()) {
		paths = append(slices.Clone(paths), p.Settings.ManifestPath())
	}
	for _, path := range paths { // the last one names the whole
		relative, _ := filepath.Rel(p.Settings.Dir, path) // it is below Dir
		kept.Path = filepath.Join(originals, relative)
		save := p.link
		if path == p.Settings.ManifestPath() {
			save = p.keepManifest
		}
		err := save(path, kept.Location(p.Settings.Dir))
		if err != nil {
			return fmt.Errorf("keep %s, which may be a backup: %w", path, err)
		}
	}
	p.Record.Kept = append(p.Record.Kept, kept)
	p.OnKept(kept)
	return nil
}

// renewKept reports whether the same data is kept already. That copy then counts as the newest, and stays expendable
// only if the new one would be.
func (p *Publisher) renewKept(ctx context.Context, kept Kept) bool {
	all := p.Record.Kept
	for i, earlier := range all {
		if !SameData(earlier.Files, kept.Files) {
			continue
		}
		set, err := earlier.Open(ctx, p.Settings.Dir)
		if err != nil {
			continue
		}
		set.Close()
		earlier.Expendable = earlier.Expendable && kept.Expendable
		p.Record.Kept = append(slices.Delete(all, i, i+1), earlier)
		return true
	}
	return false
}

// newOriginals returns the name of a new directory in OriginalsName.
func (p *Publisher) newOriginals() string {
	for at := clock.Wall().UTC(); ; at = at.Add(time.Millisecond) {
		name := at.Format("2006-01-02T150405.000Z")
		if !exists(filepath.Join(p.Settings.Dir, OriginalsName, name)) {
			return name
		}
	}
}

// link gives a file a second path. Where that is not possible it moves the file, which is then briefly missing.
func (p *Publisher) link(path, to string) error {
	info, err := os.Lstat(path)
	if err == nil && info.IsDir() {
		return syscall.EISDIR
	}
	isSymlink := err == nil && info.Mode()&fs.ModeSymlink != 0
	err = p.makeDir(filepath.Dir(to))
	if err != nil {
		return err
	}
	if isSymlink { // a relative one would lead nowhere from its new place
		err = symlinkToTarget(path, to)
	} else if os.Link(path, to) != nil {
		return renameDurably(path, to)
	}
	if err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(to))
}

func symlinkToTarget(link, to string) error {
	target, err := os.Readlink(link)
	if err != nil {
		return err
	}
	if !filepath.IsAbs(target) {
		back, _ := filepath.Rel(filepath.Dir(to), filepath.Dir(link)) // both are below Redis's dir
		target = back + string(filepath.Separator) + target
	}
	return os.Symlink(target, to)
}

// trimKept forgets the kept files that the user has deleted, and deletes the expendable ones beyond the limits.
func (p *Publisher) trimKept() {
	p.Record.Kept = slices.DeleteFunc(p.Record.Kept, func(k Kept) bool { return !exists(k.Location(p.Settings.Dir)) })
	for exceedsLimits(p.Record.Kept) {
		p.DeleteExpendable()
	}
}

func exceedsLimits(all []Kept) bool {
	count, bytes := 0, int64(0)
	for _, k := range all {
		if !k.Expendable {
			continue
		}
		count++
		for _, f := range k.Files {
			if count > 1 {
				bytes += f.Size
			}
		}
	}
	return count > MaxExpendable || bytes > maxExpendableBytes
}

// DeleteExpendable deletes the oldest kept snapshot that is expendable, and returns its path, or "" if there is none.
func (p *Publisher) DeleteExpendable() (path string) {
	at := slices.IndexFunc(p.Record.Kept, func(k Kept) bool { return k.Expendable })
	if at < 0 {
		return ""
	}
	oldest := p.Record.Kept[at]
	p.Record.Kept = slices.Delete(p.Record.Kept, at, at+1)
	path = oldest.Location(p.Settings.Dir)
	set, err := oldest.Open(context.Background(), p.Settings.Dir)
	if err != nil { // what someone has changed is not ours any more
		return path
	}
	set.Close()
	removeAll(append(set.Paths(), path)...)
	// Remove fails at the first directory that is not empty.
	for dir := filepath.Dir(path); dir != p.Settings.Dir && os.Remove(dir) == nil; {
		dir = filepath.Dir(dir)
	}
	return path
}
