package redisfiles

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/katakv/katakv/internal/store/disk"
)

// A guard keeps Redis from starting with files that may lack acknowledged writes. It is two lines at the end of the
// AOF's manifest, which Redis reads from 7.0 on, even with appendonly no. The files with data stay as they are, so
// copies of them are valid backups, and KataKV reads a manifest as if it had no guard.
//
// Redis logs the second line when it exits, and the operator may delete it. The first line then remains, because Redis
// rejects an empty manifest. Later releases must recognize these lines, so their beginnings never change.
const (
	guardComment = "# KataKV deletes its lines when it stops with all data in Redis's files.\n"
	guardAdvice  = "[KataKV may have later writes. To save them, start KataKV and run SHUTDOWN SAVE. " +
		"To start Redis without them, delete this line from the AOF manifest]"
	// guardSequence is above that of any increment.
	guardSequence = "4611686018427387904"

	// aofGuard lists an increment that does not exist. That stops only a Redis that loads this AOF.
	aofGuard = guardComment + `file "` + guardAdvice + `" seq ` + guardSequence + " type i\n"
	// rdbGuard has an invalid type, which also stops a Redis that would load the RDB file.
	rdbGuard = guardComment + `file "` + guardAdvice + `" seq ` + guardSequence + " type x\n"
)

// ErrSharedManifest says that a guard would stop another server, or change its AOF.
var ErrSharedManifest = errors.New("another server may share the directory and the name of the AOF: " +
	"give this one its own appendfilename")

// withoutGuard returns the text of a manifest without the lines of a guard.
func withoutGuard(manifest []byte) (rest []byte) {
	for line := range bytes.Lines(manifest) {
		isGuard := bytes.HasPrefix(line, []byte("# KataKV ")) || bytes.HasPrefix(line, []byte(`file "[KataKV `))
		if !isGuard {
			rest = append(rest, line...)
		}
	}
	return rest
}

// hasManifest reports whether there is a manifest at a path, valid or not, that is more than a guard.
func hasManifest(path string) bool {
	_, err := readManifestText(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// hasOnlyGuard reports whether the directory of a manifest has nothing but a guard.
func hasOnlyGuard(manifestPath string) bool {
	entries, _ := os.ReadDir(filepath.Dir(manifestPath))
	return len(entries) == 1 && exists(manifestPath) && !hasManifest(manifestPath)
}

// Guard keeps Redis from starting in the directory until [Publisher.Release]. Call it before the first write is
// accepted. Even after an error other than [ErrSharedManifest], the next snapshot of the AOF has the guard.
func (p *Publisher) Guard() error {
	switch {
	case p.Settings.AppendOnly:
		p.guard = aofGuard
	case !p.ownsManifest() || p.hasDefaultAOFName() && p.hasForeignRDB():
		return ErrSharedManifest
	default:
		p.guard = rdbGuard
	}
	return p.writeGuard()
}

// Release removes the guard, also that of an earlier run. Call it once the files that Redis would load have all data,
// and no write can follow.
func (p *Publisher) Release() error {
	p.guard = ""
	if !p.ownsManifest() {
		return nil
	}
	return p.writeGuard()
}

func (p *Publisher) hasDefaultAOFName() bool {
	return p.Settings.AppendFilename == defaultAppendFilename && p.Settings.AppendDirname == defaultAppendDirname
}

// ownsManifest reports whether the manifest is this server's to change. Servers without an AOF that share a directory
// usually leave its name at the default, so they all have the same manifest.
func (p *Publisher) ownsManifest() bool {
	if p.Settings.AppendOnly || !p.hasDefaultAOFName() {
		return true
	}
	m, err := readManifest(p.Settings.ManifestPath())
	if p.HasNeighbor || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	recorded := p.Record.All()
	isForeign := func(name string) bool {
		return !slices.ContainsFunc(recorded, func(f Fingerprint) bool { return f.Name == name })
	}
	return !slices.ContainsFunc(m.Names(), isForeign)
}

// hasForeignRDB reports whether the directory has another RDB file that KataKV has not written, as that of a Redis.
func (p *Publisher) hasForeignRDB() bool {
	names, _ := fs.Glob(os.DirFS(p.Settings.Dir), "*.rdb") // the pattern is valid
	return slices.ContainsFunc(names, func(name string) bool {
		f, err := open(filepath.Join(p.Settings.Dir, name))
		if err != nil {
			return false
		}
		defer f.close()
		return name != p.Settings.DBFilename && FormatOf(f.head()) == RDB && !f.hasInfo(VersionInfo)
	})
}

// writeGuard makes p.guard, which may be empty, the end of the manifest. It deletes a manifest that has nothing else.
func (p *Publisher) writeGuard() error {
	path := p.Settings.ManifestPath()
	old, err := readLimited(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text := append(withoutGuard(old), p.guard...)
	if bytes.Equal(text, old) {
		return nil
	}
	if len(text) == 0 {
		return p.removeManifest()
	}
	err = p.makeDir(filepath.Dir(path))
	if err != nil {
		return err
	}
	return p.replaceFile(path, p.modeOf(path), bytes.NewReader(text))
}

func (p *Publisher) removeManifest() error {
	path := p.Settings.ManifestPath()
	err := os.Remove(path)
	if err == nil {
		err = disk.SyncDir(filepath.Dir(path))
	}
	_ = os.Remove(filepath.Dir(path)) // it fails unless the directory is empty
	return err
}

// modeOf returns the permissions of a file, or those for a new one.
func (p *Publisher) modeOf(path string) fs.FileMode {
	info, err := os.Stat(path)
	if err != nil {
		return p.Mode
	}
	return info.Mode().Perm()
}

// keepManifest saves the manifest at another path without its guard, so that Redis can load the kept AOF.
func (p *Publisher) keepManifest(path, to string) error {
	text, err := readManifestText(path)
	if err != nil { // what cannot be read is kept as it is
		return p.link(path, to)
	}
	err = p.makeDir(filepath.Dir(to))
	if err != nil {
		return err
	}
	return p.replaceFile(to, p.modeOf(path), bytes.NewReader(text))
}
