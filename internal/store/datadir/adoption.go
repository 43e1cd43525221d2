package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/disk"
)

// An adoption builds a data directory from Redis's files in a subdirectory, because the parent may not be writable.
// The name of the subdirectory says how far it is:
//
//	adoption-loading/      incomplete: it is discarded
//	adoption-loaded/       complete: the data that it replaces is being moved into its replaced-*
//	adoption-installing/   its files are being moved up
//
// The first rename commits the adoption. Each later step can be repeated after a crash.
const (
	loadingName    = "adoption-loading"
	loadedName     = "adoption-loaded"
	installingName = "adoption-installing"
	// adoptedName is the record of Redis's files, which this package does not interpret.
	adoptedName = "ADOPTED"
)

// LimitRecordName is the file in which `katakv redis-server` records how it has applied maxmemory to the data.
const LimitRecordName = "MAXMEMORY"

// ConfigRecordName is the file in which a node that replaces Redis records the configuration of its last start.
const ConfigRecordName = "CONFIGURED"

// PasswordRecordName is the file in which a member records the hash of the password in its watch-password-file.
const PasswordRecordName = "PASSWORD"

// AdoptionState is what a data directory says about adoptions, which load Redis's RDB or AOF files into a new node.
type AdoptionState struct {
	// HasData is set if the directory belongs to a cluster, or does so once a committed adoption is finished.
	HasData bool
	// Loading is set if an adoption has begun and was not committed, and Committed if one has to be finished.
	Loading, Committed bool
	// Record describes the Redis files that the latest committed adoption loaded; empty if there was none.
	Record string
	// StopNote is that of [RecordStop], if the node has not run since.
	StopNote string
	// Unpacked is set if [UndoUnpacking] will set newer files aside.
	Unpacked bool
}

// PeekAdoption reports how far the adoption of Redis's files into a data directory has got, and whether the directory
// has data. It does not lock or change the directory, which need not exist.
func PeekAdoption(path string) (AdoptionState, error) {
	d := &Dir{path: path}
	s := AdoptionState{Loading: d.has(loadingName), Committed: d.has(loadedName) || d.has(installingName)}
	// While a committed adoption is being installed, IDENTITY may be missing or belong to the old data.
	if !s.Committed {
		// Damaged data counts too. Open reports the damage, unless an adoption replaces the data before.
		switch err := d.readIdentity(); {
		case errors.Is(err, fs.ErrNotExist):
			s.HasData = slices.ContainsFunc(d.ownData(), isDataFile)
		case disk.Denied(err):
			return s, fmt.Errorf("%w%s", err, d.permissionAdvice(err))
		default:
			s.HasData = d.identity.Stage != preparing
		}
		if stop := d.readStop(); stop != nil {
			s.StopNote = stop.Note
			if len(d.runMarkers()) > 1 {
				_, s.Unpacked, _ = d.unlisted(stop) // UndoUnpacking reports errors
			}
		}
	}
	s.HasData = s.HasData || s.Committed
	// A record that has not been moved up yet is newer than the one in the directory itself.
	for _, dir := range []string{loadedName, installingName, "."} {
		record, err := os.ReadFile(filepath.Join(path, dir, adoptedName))
		if !errors.Is(err, fs.ErrNotExist) {
			s.Record = string(record)
			return s, err
		}
	}
	return s, nil
}

func (d *Dir) has(name string) bool {
	_, err := os.Lstat(d.file(name))
	return err == nil
}

// checkAdoption returns an error if an interrupted adoption of Redis's files has left the directory without complete
// data. An uncommitted adoption does not count if the directory still has its older data.
func (d *Dir) checkAdoption() error {
	if d.has(loadedName) || d.has(installingName) || d.has(loadingName) && !d.has(identityName) {
		return fmt.Errorf("the adoption of Redis's data in data directory %s was interrupted: run "+
			"'katakv redis-server' again to finish it", d.path)
	}
	return nil
}

// ErrInUse is wrapped by the error for a directory that another process has locked, or has just changed.
var ErrInUse = errors.New("in use by another process")

// Adoption is a locked data directory that adopts Redis's data.
type Adoption struct{ dir *Dir }

// OpenAdoption creates and locks a data directory in order to load Redis's files into it, and finishes an adoption that
// was committed before a crash. seen is the result of [PeekAdoption] on which the caller has based its decision.
func OpenAdoption(path string, seen AdoptionState) (*Adoption, error) {
	return openAdoption(path, seen, (*os.File).Sync)
}

// openAdoption implements [OpenAdoption]: it locks the data directory into which Redis's files are to be loaded. It
// finishes installing an adoption that was committed before a crash, and rejects a directory that has unknown files but
// no data. Tests replace sync.
func openAdoption(path string, seen AdoptionState, sync func(*os.File) error) (*Adoption, error) {
	a := &Adoption{&Dir{path: path, sync: sync}}
	if _, err := a.dir.createAndLock(); err != nil {
		return nil, err
	}
	// The caller read seen without the lock, so another process may have changed the directory since.
	now, err := PeekAdoption(path)
	switch {
	case err != nil:
	case now != seen:
		err = fmt.Errorf("data directory %s is %w, which has just changed it: start again", path, ErrInUse)
	case now.Committed:
		err = a.install()
	case !now.HasData:
		err = a.dir.checkEmpty(a.dir.has(identityName))
	}
	if err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// Begin returns the path of an empty subdirectory in which to build the new data from Redis's files. It deletes what an
// interrupted attempt has left there. From now until Commit or Discard, [Open] rejects the data directory unless it has
// older data.
func (a *Adoption) Begin() (string, error) {
	d := a.dir
	if err := os.Mkdir(d.file(loadingName), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	// The subdirectory itself stays, because it marks the interruption.
	if err := removeEntries(d.file(loadingName), func(string) bool { return true }); err != nil {
		return "", err
	}
	return d.file(loadingName), errors.Join(d.syncDir(d.file(loadingName)), d.syncDir(d.path), d.syncParent())
}

// Discard removes what an uncommitted adoption has built.
func (a *Adoption) Discard() error {
	if err := os.RemoveAll(a.dir.file(loadingName)); err != nil {
		return err
	}
	return a.dir.syncDir(a.dir.path)
}

// Commit replaces the node's data by the data that was built from Redis's files in the directory of [Adoption.Begin].
// The node that built it must have stopped. record describes those Redis files, and is stored with the data. Older data
// is kept: see [Replaced].
func (a *Adoption) Commit(record string) error {
	built := &Dir{path: a.dir.file(loadingName), sync: a.dir.sync}
	if err := built.replaceFile(adoptedName, []byte(record)); err != nil {
		return err
	}
	if slices.ContainsFunc(a.dir.ownData(), isDataFile) {
		if _, err := newReplacedDir(built.path); err != nil {
			return err
		}
	}
	// The loading node does not sync its log, so all files must be made durable before the commit.
	err := filepath.WalkDir(built.path, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return built.syncDir(path) // it also syncs files
	})
	if err != nil {
		return err
	}
	// This rename is the commit point. After a crash, OpenAdoption finishes the installation.
	if err := a.advance(loadingName, loadedName); err != nil {
		return err
	}
	return a.install()
}

// SetRecord replaces the description of the adopted Redis files, and leaves the data as it is.
func (a *Adoption) SetRecord(record string) error {
	return a.dir.replaceFile(adoptedName, []byte(record))
}

// SetAdoptionRecord is [Adoption.SetRecord] for the process that has the directory open.
func SetAdoptionRecord(path, record string) error {
	return (&Adoption{&Dir{path: path, sync: (*os.File).Sync}}).SetRecord(record)
}

// Close releases the directory.
func (a *Adoption) Close() error { return a.dir.Close() }

// advance renames the subdirectory durably.
func (a *Adoption) advance(from, to string) error {
	if err := os.Rename(a.dir.file(from), a.dir.file(to)); err != nil {
		return err
	}
	return a.dir.syncDir(a.dir.path)
}

// install finishes a committed adoption of Redis's files: it sets the node's old data aside, and moves the new files
// from the subdirectory up into the data directory. It can be called again after a crash at any step.
func (a *Adoption) install() error {
	d := a.dir
	// The rename records that the old data is gone. Without it, a retry after a crash would also take the new files
	// that were already moved up.
	if d.has(loadedName) {
		var err error
		if aside := Replaced(d.file(loadedName)); aside != nil {
			err = d.moveInto(filepath.Join(d.file(loadedName), aside[0]), d.ownData())
		} else if err = removeEntries(d.path, isReplaced); err == nil {
			err = d.syncDir(d.path)
		}
		if err == nil {
			err = a.advance(loadedName, installingName)
		}
		if err != nil {
			return fmt.Errorf("replace the data in %s: %w", d.path, err)
		}
	}
	from := d.file(installingName)
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		if name := e.Name(); err == nil && name != lockName && name != identityName {
			err = os.Rename(filepath.Join(from, name), d.file(name))
		}
	}
	// IDENTITY is moved last, once the other files are durable. Earlier releases know nothing of adoptions, but they
	// reject data without an identity, so they cannot start on a partly installed directory.
	if err == nil && d.has(filepath.Join(installingName, identityName)) {
		if err = d.syncDir(d.path); err == nil {
			err = a.advance(filepath.Join(installingName, identityName), identityName)
		}
	}
	if err == nil {
		err = errors.Join(os.RemoveAll(from), d.syncDir(d.path))
	}
	if err != nil {
		return fmt.Errorf("move the adopted data into %s: %w", d.path, err)
	}
	return nil
}

// ownData returns the names in the directory that an adoption replaces, in order: IDENTITY precedes the data.
func (d *Dir) ownData() []string {
	return slices.DeleteFunc(d.namesWith(""), func(name string) bool { return !isReplaced(name) })
}

// isReplaced reports whether installing an adoption replaces the file with this name. Files that KataKV did not create
// are kept, and so are the backups of a recovery.
func isReplaced(name string) bool {
	name = strings.TrimSuffix(name, temporarySuffix)
	return isDataFile(name) && !strings.HasPrefix(name, backupPrefix) || strings.HasPrefix(name, runPrefix) ||
		slices.Contains([]string{
			conflictName,
			identityName, failedName, joinName, adoptedName, stoppedName, appliedName, LimitRecordName,
			ConfigRecordName, PasswordRecordName,
		}, name)
}

// removeEntries removes the matching entries of a directory, in the order of their names: IDENTITY precedes the data.
func removeEntries(dir string, matches func(name string) bool) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if err == nil && matches(e.Name()) {
			err = os.RemoveAll(filepath.Join(dir, e.Name()))
		}
	}
	return err
}
