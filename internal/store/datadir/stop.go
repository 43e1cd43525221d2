package datadir

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/katakv/katakv"
)

// Unpacking an archive over a directory restores the archive's files, but leaves the newer ones beside them. The log
// and the engine would then report damage, or use the newer files. Two files let a cluster of one node deal with that:
//
//   - RUN-* is empty, and is renamed at each start, snapshot and stop. A second one shows that a copy was unpacked.
//   - STOPPED lists the files of a stopped node. If the copy has it, the other files are the newer ones.
const (
	runPrefix   = "RUN-"
	stoppedName = "STOPPED"
)

// stopRecord is the file STOPPED.
type stopRecord struct {
	Cluster katakv.ClusterID `json:"cluster,string"`
	Boot    katakv.BootID    `json:"boot"`
	// Files are the sizes by relative path.
	Files map[string]int64 `json:"files"`
	// Note is not interpreted by this package.
	Note  string `json:"note,omitempty"`
	Place place  `json:"place,omitzero"`
}

// RecordStop records which files belong to a node that has stopped, if it is the only one of its cluster. Until the
// next start, [PeekAdoption] returns note.
func RecordStop(path, note string) error {
	return withSingleNode(path, func(d *Dir) error {
		if d.has(failedName) {
			return nil
		}
		if err := MarkRun(path); err != nil {
			return err
		}
		files, err := d.listData()
		if err != nil {
			return err
		}
		stop := stopRecord{Cluster: d.identity.Cluster, Boot: d.identity.Boot, Files: files, Note: note}
		for _, marker := range d.runMarkers() { // MarkRun has left one
			stop.Place, err = d.readPlace(marker)
		}
		if err != nil {
			return err
		}
		text, _ := json.Marshal(stop) // always encodes
		return d.replaceFile(stoppedName, text)
	})
}

// MarkRun gives the file RUN-* a new name, so that a copy from before can be told from the present directory. The
// caller must be the directory's only user.
func MarkRun(path string) error {
	d := &Dir{path: path}
	markers, next := d.runMarkers(), d.file(runPrefix+rand.Text()[:8])
	if len(markers) == 0 {
		return os.WriteFile(next, nil, 0o600)
	}
	for _, name := range markers { // each replaces the one before
		if err := os.Rename(d.file(name), next); err != nil {
			return err
		}
	}
	return nil
}

func (d *Dir) runMarkers() []string { return d.namesWith(runPrefix) }

func (d *Dir) namesWith(prefix string) []string {
	names, _ := fs.Glob(os.DirFS(d.path), prefix+"*") // the pattern is valid
	return names
}

// UndoUnpacking prepares the start of a cluster of one node. If a copy of the stopped directory was unpacked over it,
// it moves the newer files to a subdirectory, whose name it returns. It refuses any other mixture of files.
func UndoUnpacking(path string) (replaced string, err error) {
	err = withSingleNode(path, func(d *Dir) (err error) {
		stop := d.readStop()
		if len(d.runMarkers()) > 1 || stop != nil && stop.Boot > d.identity.Boot {
			if replaced, err = d.keepOnly(stop); err != nil {
				return err
			}
		}
		return removeEntries(path, func(name string) bool { return name == stoppedName })
	})
	return replaced, err
}

// keepOnly moves the files that a stop has not listed to a new subdirectory, provided that the listed ones are there.
func (d *Dir) keepOnly(stop *stopRecord) (replaced string, err error) {
	files, complete, err := d.unlisted(stop)
	if err != nil {
		return "", err
	}
	if !complete {
		return "", &SuspectError{fmt.Sprintf("%s has files from different times, as when a copy of a running node "+
			"or a part of a copy is unpacked over it: unpack the copy into an empty directory, or %s",
			d.path, katakv.RejoinAdvice)}
	}
	// The markers go last, so that an interrupted move is repeated.
	var names, markers []string
	for name := range files {
		if strings.HasPrefix(name, runPrefix) {
			markers = append(markers, name)
		} else {
			names = append(names, name)
		}
	}
	return d.setAside(append(names, markers...))
}

// unlisted returns the files that a stop has not listed, and whether all listed ones are there. stop may be nil.
func (d *Dir) unlisted(stop *stopRecord) (files map[string]int64, complete bool, err error) {
	if files, err = d.listData(); err != nil || stop == nil || stop.Boot != d.identity.Boot {
		return nil, false, err
	}
	for name, size := range stop.Files {
		if actual, found := files[name]; !found || actual != size {
			return nil, false, nil
		}
		delete(files, name)
	}
	return files, true, nil
}

// readStop returns the record of the latest stop, or nil if the node has run since. Every release counts its starts, so
// also one that does not know the record invalidates it.
func (d *Dir) readStop() *stopRecord {
	var stop stopRecord
	text, err := os.ReadFile(d.file(stoppedName))
	if err != nil || json.Unmarshal(text, &stop) != nil || stop.Cluster != d.identity.Cluster ||
		stop.Boot < d.identity.Boot {
		return nil
	}
	return &stop
}

// listData returns the sizes of the files that an unpacked copy would not overwrite, because their names change.
func (d *Dir) listData() (map[string]int64, error) {
	files := map[string]int64{}
	err := fs.WalkDir(os.DirFS(d.path), ".", func(name string, entry fs.DirEntry, err error) error {
		top, _, _ := strings.Cut(name, "/")
		switch listed := isLog(top) || top == stateName || top == failedName || strings.HasPrefix(top, runPrefix); {
		case !listed && name != "." && entry.IsDir():
			return fs.SkipDir
		case err != nil || !listed || entry.IsDir():
			return err
		}
		info, err := entry.Info()
		if err == nil {
			files[name] = info.Size()
		}
		return err
	})
	return files, err
}

// withSingleNode calls do with the locked directory, if that is known to belong to a cluster of one node.
func withSingleNode(path string, do func(*Dir) error) error {
	if id, m, err := Peek(path); err != nil || !id.Active() || m == nil || len(m.Nodes) > 1 {
		return nil //nolint:nilerr // Open reports it
	}
	return withLock(path, func(d *Dir) error {
		if err := d.readIdentity(); err != nil {
			return err
		}
		return do(d)
	})
}

func withLock(path string, do func(*Dir) error) error {
	d := &Dir{path: filepath.Clean(path), sync: (*os.File).Sync}
	if err := d.lockOrFail(); err != nil {
		return err
	}
	return errors.Join(do(d), d.Close())
}
