package redisfiles

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/store/aof"
	"github.com/katakv/katakv/internal/store/disk"
)

// The files of an AOF are named appendfilename, a dot, a number, and one of these.
const baseSuffix, incrementSuffix = ".base.rdb", ".incr.aof"

// stagedAOF is a snapshot that is ready to become the AOF.
type stagedAOF struct {
	// temporary is its present path, and base the final one.
	temporary, base string
	// increment is the path of the empty file to which Redis would append. A single AOF has none.
	increment string
	number    int64
	mode      fs.FileMode
	files     []Fingerprint
}

// hasSingleAOF reports whether the AOF is the single file of a Redis before 7.0. It stays one, so that this Redis can
// return.
func (p *Publisher) hasSingleAOF() bool {
	return exists(p.Settings.SingleAOFPath()) && !hasManifest(p.Settings.ManifestPath())
}

// temporaryBase returns the path of [stagedAOF.temporary].
func (p *Publisher) temporaryBase() string {
	if p.hasSingleAOF() {
		return temporaryPath(p.Settings.SingleAOFPath())
	}
	return temporaryPath(p.aofPath(p.Settings.AppendFilename))
}

func (p *Publisher) aofPath(name string) string {
	return filepath.Join(p.Settings.Dir, p.Settings.AppendDirname, name)
}

// stageAOF moves the snapshot at a path to the AOF's directory, or copies it if it is still needed. A hard link would
// not do: gzip refuses such files, tar cannot extract one alone, and cp overwrites both.
func (p *Publisher) stageAOF(
	path string, snapshot Fingerprint, needed bool, beforeWrite func(bytes int) error,
) (stagedAOF, error) {
	s := stagedAOF{temporary: p.temporaryBase(), base: p.Settings.SingleAOFPath()}
	if !p.hasSingleAOF() {
		s.number = p.nextNumber()
		prefix := p.aofPath(p.Settings.AppendFilename + "." + strconv.FormatInt(s.number, 10))
		s.base, s.increment = prefix+baseSuffix, prefix+incrementSuffix
		p.removeUnlisted()
	}
	info, err := os.Stat(path)
	if err != nil {
		return s, err
	}
	s.mode = info.Mode().Perm()
	err = p.makeDir(filepath.Dir(s.base))
	if err != nil {
		return s, err
	}
	moved := !needed && os.Rename(path, s.temporary) == nil // the directory may be on another file system
	if !moved {
		err = p.copyFile(s.temporary, path, s.mode, beforeWrite)
		if err != nil {
			return s, err
		}
		pinModTime(s.temporary)
	}
	inode, err := disk.ReadInode(s.temporary)
	snapshot.Name, snapshot.ModTime, snapshot.ID = filepath.Base(s.base), inode.Modified, inode.ID
	s.files = []Fingerprint{snapshot}
	if s.increment != "" {
		s.files = append(s.files, emptyFile(filepath.Base(s.increment)))
	}
	return s, err
}

// nextNumber returns a number that no file of the AOF has had. A backup that only adds files still has the old ones,
// and Redis would append to an old increment that it finds under the new name.
func (p *Publisher) nextNumber() int64 {
	for _, path := range p.aofPaths() {
		p.Record.Sequence = max(p.Record.Sequence, p.numberOf(filepath.Base(path))+1)
	}
	return p.Record.Sequence
}

// numberOf returns the number in the name of a file of the AOF, or zero for any other name.
func (p *Publisher) numberOf(name string) int64 {
	rest, isOurs := strings.CutPrefix(name, p.Settings.AppendFilename+".")
	digits, _, _ := strings.Cut(rest, ".")
	number, err := strconv.ParseUint(digits, 10, 62)
	if !isOurs || err != nil {
		return 0
	}
	return int64(number)
}

// aofPaths returns all files that may belong to the AOF, whatever its manifest says.
func (p *Publisher) aofPaths() (paths []string) {
	entries, _ := os.ReadDir(p.aofPath(""))
	for _, e := range entries {
		if e.Name() == p.Settings.AppendFilename || p.numberOf(e.Name()) > 0 {
			paths = append(paths, p.aofPath(e.Name()))
		}
	}
	if exists(p.Settings.SingleAOFPath()) {
		paths = append(paths, p.Settings.SingleAOFPath())
	}
	return paths
}

// commitAOF makes a staged snapshot the whole AOF, and removes the files of the old one.
func (p *Publisher) commitAOF(s stagedAOF, old []string) error {
	err := renameDurably(s.temporary, s.base)
	if err != nil || s.increment == "" {
		return err
	}
	// Without an increment in the manifest, Redis would open number 1, and keep what that file holds.
	err = p.createFile(s.increment, s.mode, func(*os.File) error { return nil })
	if err == nil { // replacing the manifest commits the new AOF
		manifest := aof.ManifestOf(filepath.Base(s.base), filepath.Base(s.increment), s.number)
		err = p.replaceFile(p.Settings.ManifestPath(), s.mode, bytes.NewReader(append(manifest, p.guard...)))
	}
	if err != nil {
		m, _ := readManifest(p.Settings.ManifestPath())
		if m.Base != filepath.Base(s.base) { // each further attempt would leave more files
			removeAll(s.base, s.increment)
		}
		return err
	}
	isNew := func(path string) bool { return path == s.base || path == s.increment }
	removeAll(slices.DeleteFunc(append(p.emptyIncrements(), old...), isNew)...)
	return nil
}

// emptyIncrements returns those in the AOF's directory. An unpacked copy leaves some that the manifest does not list.
func (p *Publisher) emptyIncrements() []string {
	return slices.DeleteFunc(p.aofPaths(), func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || info.Size() > 0 || !strings.HasSuffix(path, incrementSuffix)
	})
}

// removeUnlisted removes the snapshots that a crash has left before the manifest listed them, or after it no longer
// did. Any other file that the manifest does not list may be a part of a backup.
func (p *Publisher) removeUnlisted() {
	m, err := readManifest(p.Settings.ManifestPath())
	if err != nil {
		return
	}
	for _, recorded := range p.Record.Snapshots {
		path := p.aofPath(recorded.Name)
		if recorded.Name == m.Base || p.numberOf(recorded.Name) == 0 {
			continue
		}
		inode, err := disk.ReadInode(path)
		if err == nil && recorded.describes(inode.ID, inode.Modified) {
			removeAll(path)
		}
	}
}

func removeAll(paths ...string) {
	for _, path := range paths {
		_ = os.Remove(path) // an error only costs space
	}
}
