package redisfiles

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/aof"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	// OriginalsName is the subdirectory of Redis's dir for the files that snapshots have replaced, if others wrote
	// them.
	OriginalsName = "katakv-originals"

	temporaryPrefix = "temp-"
	baseSuffix      = ".base.rdb"
)

// Publisher puts snapshots where Redis has its files. After a crash at any step, the RDB file and the AOF each hold the
// new snapshot or what they held before, and the record knows both.
type Publisher struct {
	Settings Settings
	Record   Record
	// SaveRecord stores the record durably.
	SaveRecord func(Record) error
	// Mode is that of the first RDB file. Later ones inherit the mode of their predecessor.
	Mode fs.FileMode
	// OnKept is called for each file that others wrote, when it was kept under another path.
	OnKept func(path, kept string)

	originals string // the directory for the files that the next snapshot replaces
}

// Create returns an empty temporary file for a snapshot. The caller passes it to Publish or to Discard.
func (p *Publisher) Create() (*os.File, error) {
	p.Discard(nil)
	// O_EXCL follows no link that another user of a shared directory has planted.
	file, err := os.OpenFile(temporaryPath(p.Settings.RDBPath()), os.O_RDWR|os.O_CREATE|os.O_EXCL, p.Mode)
	if err != nil {
		return nil, err
	}
	// Backup scripts could read the previous file. Some file systems have no modes, so errors are ignored.
	if before, err := os.Stat(p.Settings.RDBPath()); err == nil {
		_ = file.Chmod(before.Mode().Perm())
	}
	p.handOver(file.Name())
	return file, nil
}

// Discard closes file unless it is nil, and removes the temporary file, also that of a killed process.
func (p *Publisher) Discard(file *os.File) {
	if file != nil {
		_ = file.Close() // it is not kept
	}
	_ = os.Remove(temporaryPath(p.Settings.RDBPath())) // usually there is none
}

// InPlace reports whether the latest snapshot is still the RDB file, and with withAOF also the AOF.
func (p *Publisher) InPlace(withAOF bool) bool {
	isLatest := func(appendOnly bool) bool {
		files, _ := p.inspect(appendOnly)
		return p.Record.AreLatest(files)
	}
	return p.Record.Latest != "" && isLatest(false) && (!withAOF || isLatest(true))
}

// Publish makes the complete snapshot in a file from Create the RDB file, and with withAOF also the AOF.
func (p *Publisher) Publish(ctx context.Context, file *os.File, withAOF bool) error {
	if err := file.Sync(); err != nil {
		return err
	}
	written, err := open(file.Name())
	if err != nil {
		return err
	}
	defer written.close()
	snapshot, err := written.Fingerprint(ctx, nil)
	if err != nil {
		return err
	}
	// Until the record says otherwise, a start may find the old files or the new ones.
	r := &p.Record
	p.forgetReplaced()
	r.Sequence++
	snapshot.Name = p.Settings.DBFilename
	r.Snapshots = append(r.Snapshots, snapshot)
	var base string
	if withAOF {
		base = p.nextBase()
		snapshot.Name = filepath.Base(base)
		r.Snapshots = append(r.Snapshots, snapshot)
	}
	if err := p.SaveRecord(*r); err != nil {
		return err
	}
	if _, err := p.keepOriginals(false); err != nil {
		return err
	}
	if withAOF {
		if err := p.replaceAOF(file.Name(), base); err != nil {
			return err
		}
	}
	if err := renameDurably(file.Name(), p.Settings.RDBPath()); err != nil {
		return err
	}
	replaced := func(f Fingerprint) bool { return withAOF || f.Name == p.Settings.DBFilename }
	r.Adopted, r.Declined = slices.DeleteFunc(r.Adopted, replaced), slices.DeleteFunc(r.Declined, replaced)
	r.Ignored, r.Latest, p.originals = nil, snapshot.SHA256, ""
	p.forgetReplaced()
	return p.SaveRecord(*r)
}

// inspect returns the files that Redis would load with a setting of appendonly, and their paths. Only those with the
// size of a snapshot are hashed.
func (p *Publisher) inspect(appendOnly bool) (files []Fingerprint, paths []string) {
	settings := p.Settings
	settings.AppendOnly = appendOnly
	set, err := Choose(settings)
	if err != nil { // unreadable files are not ours
		if appendOnly {
			return nil, p.aofPaths()
		}
		return nil, []string{settings.RDBPath()}
	}
	defer set.Close()
	for _, f := range set.Files {
		found := Fingerprint{Size: f.Size}
		if slices.ContainsFunc(p.Record.Snapshots, func(s Fingerprint) bool { return s.Size == f.Size }) {
			found, _ = f.Fingerprint(context.Background(), p.Record.Snapshots) // without a hash it is not ours
		}
		files = append(files, found)
	}
	return files, set.Paths()
}

// aofPaths returns all files that may belong to the AOF, for when its manifest cannot be used.
func (p *Publisher) aofPaths() (paths []string) {
	dir := filepath.Dir(p.Settings.ManifestPath())
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); strings.HasPrefix(e.Name(), p.Settings.AppendFilename) &&
			path != p.Settings.ManifestPath() {
			paths = append(paths, path)
		}
	}
	if exists(p.Settings.SingleAOFPath()) {
		paths = append(paths, p.Settings.SingleAOFPath())
	}
	return paths
}

// forgetReplaced drops the snapshots that are no longer in place from the record.
func (p *Publisher) forgetReplaced() {
	rdbFiles, _ := p.inspect(false)
	aofFiles, _ := p.inspect(true)
	p.Record.Snapshots = slices.DeleteFunc(append(rdbFiles, aofFiles...),
		func(f Fingerprint) bool { return !p.Record.IsSnapshot(f) })
}

// keepOriginals gives the RDB file, or the files of the AOF, second names below OriginalsName, unless they are a
// snapshot. It returns their paths.
func (p *Publisher) keepOriginals(appendOnly bool) (paths []string, err error) {
	files, paths := p.inspect(appendOnly)
	foreign := func(f Fingerprint) bool { return f.Size > 0 && !p.Record.IsSnapshot(f) }
	if len(paths) == 0 || files != nil && !slices.ContainsFunc(files, foreign) {
		return paths, nil
	}
	kept := paths
	if appendOnly && exists(p.Settings.ManifestPath()) {
		kept = append(slices.Clone(paths), p.Settings.ManifestPath())
	}
	p.originals = cmp.Or(p.originals,
		filepath.Join(p.Settings.Dir, OriginalsName, clock.Wall().UTC().Format("2006-01-02T150405.000Z")))
	for _, path := range kept {
		relative, _ := filepath.Rel(p.Settings.Dir, path) // it is below Dir
		to := filepath.Join(p.originals, relative)
		if err := p.keep(path, to); err != nil {
			return nil, fmt.Errorf("keep %s, which KataKV did not write: %w", path, err)
		}
		p.OnKept(path, to)
	}
	return paths, nil
}

// keep links a file to a new path. Where that is not possible it moves the file, which is then briefly missing.
func (p *Publisher) keep(path, to string) error {
	if info, err := os.Lstat(path); err == nil && info.IsDir() {
		return syscall.EISDIR
	}
	if err := p.makeDir(filepath.Dir(to)); err != nil {
		return err
	}
	if os.Link(path, to) != nil {
		return renameDurably(path, to) // this does nothing if an earlier attempt has linked the file
	}
	return disk.SyncDir(filepath.Dir(to))
}

// nextBase returns the path that a snapshot gets as the AOF. The single file of a Redis before 7.0 stays one, so that
// this Redis can return.
func (p *Publisher) nextBase() string {
	s := p.Settings
	if exists(s.SingleAOFPath()) && !exists(s.ManifestPath()) {
		return s.SingleAOFPath()
	}
	for ; ; p.Record.Sequence++ {
		name := fmt.Sprint(s.AppendFilename, ".", p.Record.Sequence, baseSuffix)
		if path := filepath.Join(filepath.Dir(s.ManifestPath()), name); !exists(path) {
			return path
		}
	}
}

// replaceAOF makes the snapshot at a path the only file of the AOF, with the path base.
func (p *Publisher) replaceAOF(snapshot, base string) error {
	old, err := p.keepOriginals(true)
	if err != nil {
		return err
	}
	if base == p.Settings.SingleAOFPath() { // Redis appends to this file, so it must not be a link
		return p.writeFile(base, snapshot, nil)
	}
	dir := filepath.Dir(base)
	if err := p.makeDir(dir); err != nil {
		return err
	}
	if os.Link(snapshot, base) == nil {
		err = disk.SyncDir(dir)
	} else {
		err = p.writeFile(base, snapshot, nil)
	}
	if err == nil { // replacing the manifest commits the new AOF
		err = p.writeFile(p.Settings.ManifestPath(), snapshot, aof.ManifestOf(filepath.Base(base), p.Record.Sequence))
	}
	if err != nil {
		if _, listed := p.inspect(true); !slices.Contains(listed, base) {
			_ = os.Remove(base) // each further attempt would leave another one
		}
		return err
	}
	// A crash or an unpacked copy may have left further snapshots. Errors only cost space until the next one.
	for _, path := range append(old, slices.DeleteFunc(p.aofPaths(), func(path string) bool {
		return !strings.HasSuffix(path, baseSuffix) || !writtenByKataKV(path)
	})...) {
		if path != base {
			_ = os.Remove(path)
		}
	}
	return nil
}
