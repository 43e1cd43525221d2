package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// refusedName is the file with the id of a refused start. The operator's choice repeats that id, so a choice that
	// is left in a configuration applies to no later refusal.
	refusedName = "REFUSED"
	// replacedPrefix begins the names of the subdirectories with data that is no longer used.
	replacedPrefix = "replaced-"
)

// SuspectError is the refusal of data that may well be intact. [Retry] overrides it.
type SuspectError struct{ text string }

// Error implements error.
func (e *SuspectError) Error() string { return e.text }

// RecordRefusal returns the id of the refusal of a directory. It stays the same until [ClearRefusal], [Retry] or
// [Abandon], so also while a supervisor restarts the node.
func RecordRefusal(path string) (string, error) {
	if id := Refusal(path); id != "" {
		return id, nil
	}
	var random [4]byte
	_, _ = rand.Read(random[:]) // never fails
	id := hex.EncodeToString(random[:])
	return id, os.WriteFile(filepath.Join(path, refusedName), []byte(id+"\n"), 0o600)
}

// Refusal returns the id of [RecordRefusal], or "".
func Refusal(path string) string {
	text, _ := os.ReadFile(filepath.Join(path, refusedName))
	return strings.TrimSpace(string(text))
}

// ClearRefusal forgets the refusal of a directory from which the node has started.
func ClearRefusal(path string) error {
	return removeEntries(path, func(name string) bool { return name == refusedName })
}

// Retry lets a cluster of one node start from a directory that was refused with a [SuspectError].
//
// No write was acknowledged after a failed sync, so the disk has all that were. But the page cache may show records
// that the disk lacks, and later ones would build on them. So Retry writes the logs anew. The engine needs no such
// step: it uses only synced tables, and rewrites its manifest at each start.
func Retry(path string) error {
	return withSingleNode(path, func(d *Dir) error {
		files, err := d.listData()
		for name := range files {
			if top, _, _ := strings.Cut(name, "/"); err == nil && isLog(top) {
				err = d.rewrite(name)
			}
		}
		if err == nil {
			err = MarkRun(path)
		}
		if err != nil {
			return err
		}
		return removeEntries(path, func(name string) bool {
			return name == failedName || name == refusedName || name == stoppedName || name == appliedName
		})
	})
}

// rewrite durably replaces a file by a copy of itself.
func (d *Dir) rewrite(name string) error {
	from, err := os.Open(d.file(name))
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.OpenFile(d.file(refusedName+temporarySuffix), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	// The wrappers hide the files' own methods, which could share the blocks instead of writing them.
	if _, err = io.Copy(struct{ io.Writer }{to}, struct{ io.Reader }{from}); err == nil {
		err = d.sync(to)
	}
	if err = errors.Join(err, to.Close()); err == nil {
		err = os.Rename(to.Name(), from.Name())
	}
	if err != nil {
		return err
	}
	return d.syncDir(filepath.Dir(from.Name()))
}

// Abandon moves all data of a refused directory to a subdirectory, whose name it returns. The node then starts empty.
func Abandon(path string) (replaced string, err error) {
	err = withLock(path, func(d *Dir) (err error) {
		if replaced, err = d.setAside(d.ownData()); err != nil {
			return err
		}
		return ClearRefusal(path) // last, so that an interrupted move is repeated
	})
	return replaced, err
}

// Replaced returns the names of the subdirectories with replaced data. Only the operator deletes them.
func Replaced(path string) []string { return (&Dir{path: path}).namesWith(replacedPrefix) }

// setAside moves files to a new subdirectory, and returns its name.
func (d *Dir) setAside(names []string) (replaced string, err error) {
	aside, err := newReplacedDir(d.path)
	if err != nil {
		return "", err
	}
	return filepath.Base(aside), d.moveInto(aside, names)
}

func newReplacedDir(parent string) (string, error) {
	return os.MkdirTemp(parent, replacedPrefix+clock.Wall().UTC().Format("2006-01-02")+"-")
}

// moveInto durably moves files with these relative paths to the same paths below a directory.
func (d *Dir) moveInto(dir string, names []string) error {
	changed := []string{dir, d.path}
	for _, name := range names {
		to := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return err
		}
		if err := os.Rename(d.file(name), to); err != nil {
			return err
		}
		for _, parent := range []string{filepath.Dir(to), filepath.Dir(d.file(name))} {
			if !slices.Contains(changed, parent) {
				changed = append(changed, parent)
			}
		}
	}
	for _, parent := range changed {
		if err := d.syncDir(parent); err != nil {
			return err
		}
	}
	return nil
}
