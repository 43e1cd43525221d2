package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// A recovery turns the directory of a stopped node into that of a member of a new cluster. It builds the new files in a
// directory of their own, and keeps the old ones:
//
//	rebuild/                 state and MAP, until they are moved to their places
//	before-recovery-<id>/    the old IDENTITY, MAP, state and logs; id is that of the new cluster
//
// Writing the stage "recovering" to IDENTITY commits the recovery. From then on no node starts here, and
// Finish can be called again after any crash: it continues where the last call stopped.
const (
	rebuildName  = "rebuild"
	backupPrefix = "before-recovery-"
)

// Rebuild is the directory of a stopped node while a recovery reads or rebuilds it. Its Dir must not be changed by
// other means.
type Rebuild struct {
	*Dir
	// Suspect says why the directory may lack data that the node had made durable: its disk failed, a log is missing,
	// or it is an old copy. It is empty if there is no such reason.
	Suspect string
}

// OpenStopped opens and locks the directory of a stopped node. Unlike [Open] it creates nothing, and accepts the
// directory of a node whose disk failed or whose recovery was interrupted.
func OpenStopped(path string) (*Rebuild, error) {
	return openStopped(path, (*os.File).Sync)
}

// openStopped implements [OpenStopped]: it locks the data directory of a stopped node for a recovery from quorum loss.
// A lost Raft log or a failure marker is not an error here, because the directory may still hold the best surviving
// data; it is reported in Suspect. Tests replace sync.
func openStopped(path string, sync func(*os.File) error) (*Rebuild, error) {
	r := &Rebuild{Dir: &Dir{path: path, sync: sync}}
	if _, err := os.Stat(r.file(identityName)); err != nil {
		return nil, fmt.Errorf("%s is not a KataKV data directory: %w", path, err)
	}
	if err := r.lockOrFail(); err != nil {
		return nil, err
	}
	err := r.readIdentity()
	if stage := r.identity.Stage; err == nil && stage != Active && stage != recovering {
		err = fmt.Errorf("data directory %s was never part of an active cluster: there is nothing to recover", path)
	}
	var missing string
	if err == nil {
		missing, err = r.missingLog()
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	if missing != "" {
		r.Suspect = "its raft log " + missing + " is gone"
	}
	reason, failed := r.marker()
	switch {
	case strings.HasPrefix(reason, divergedPrefix): // it has lost nothing
	case strings.HasPrefix(reason, oldCopyPrefix):
		r.Suspect = "it is an old copy"
	case failed:
		r.Suspect = "its disk failed: " + reason
	}
	return r, nil
}

// Interrupted reports whether a recovery was committed and not finished. Only Finish may be called then.
func (r *Rebuild) Interrupted() bool { return r.identity.Stage == recovering }

// Begin starts a recovery from quorum loss in this directory. It removes what an earlier attempt has built, and returns
// the path at which the caller builds the new state engine.
func (r *Rebuild) Begin() (statePath string, err error) {
	if err := r.dropRebuild(); err != nil {
		return "", err
	}
	if err := os.Mkdir(r.file(rebuildName), 0o700); err != nil {
		return "", fmt.Errorf("create the recovery directory: %w", err)
	}
	return filepath.Join(r.file(rebuildName), stateName), r.syncDir(r.path)
}

// Abandon removes what was built. It must not be called after Commit, even if that returned an error.
func (r *Rebuild) Abandon() error { return r.dropRebuild() }

func (d *Dir) dropRebuild() error {
	if err := os.RemoveAll(d.file(rebuildName)); err != nil {
		return fmt.Errorf("clean up an interrupted recovery: %w", err)
	}
	return nil
}

// Commit is the commit point of a recovery from quorum loss: it records durably that the directory now belongs to m's
// cluster. Finish then replaces the files. The new state must already be durable. After Commit the recovery can only be
// undone by hand.
func (r *Rebuild) Commit(m *placement.Map) error {
	backup := backupName(m.Cluster)
	if err := os.MkdirAll(r.file(backup), 0o700); err != nil {
		return fmt.Errorf("create the pre-recovery backup directory: %w", err)
	}
	// The backup of the old identity and the new map must be durable before IDENTITY is overwritten: after a crash,
	// Finish has only the files to work from.
	old, err := os.ReadFile(r.file(identityName))
	if err == nil {
		err = r.replaceFile(filepath.Join(backup, identityName), old)
	}
	if err == nil {
		err = r.replaceFile(filepath.Join(rebuildName, mapName), m.Encode())
	}
	for _, dir := range []string{r.file(backup), r.file(rebuildName)} {
		err = errors.Join(err, r.syncDir(dir))
	}
	if err != nil {
		return fmt.Errorf("prepare the recovery: %w", err)
	}
	id := r.identity
	id.Cluster, id.Stage = m.Cluster, recovering
	return r.SetIdentity(id)
}

func backupName(cluster katakv.ClusterID) string { return backupPrefix + cluster.String() }

// Finish completes a committed recovery from quorum loss. It moves the old Raft logs, failure marker, state and map to
// the backup directory, whose path it returns, and moves the rebuilt state and map into place. The identity becomes
// active last, so that after a crash no node starts here and Finish can be called again.
func (r *Rebuild) Finish() (backup string, err error) {
	if !r.Interrupted() {
		return "", errors.New("there is no recovery to finish")
	}
	backup = r.file(backupName(r.identity.Cluster))
	entries, err := os.ReadDir(r.path)
	if err != nil {
		return backup, fmt.Errorf("read data directory: %w", err)
	}
	for _, e := range entries {
		name := e.Name()
		if !isLog(name) && name != failedName { // the others stay, or are replaced below
			continue
		}
		if err := r.move(r.file(name), filepath.Join(backup, name)); err != nil {
			return backup, err
		}
	}
	for _, name := range []string{stateName, mapName} {
		if err := r.installBuilt(name, backup); err != nil {
			return backup, err
		}
	}
	if err := os.RemoveAll(r.file(rebuildName)); err != nil {
		return backup, fmt.Errorf("finish the recovery: %w", err)
	}
	id := r.identity
	id.Stage, id.Logs = Active, false // the node creates new logs
	return backup, r.SetIdentity(id)
}

// DeleteRecoveryBackups deletes the files that finished recoveries have kept in a data directory, and returns the names
// of their subdirectories. The node may be running, since it never reads them.
func DeleteRecoveryBackups(path string) ([]string, error) {
	id, _, err := Peek(path)
	if err != nil {
		return nil, err
	}
	if !id.Active() {
		return nil, fmt.Errorf("%s is not the data directory of a cluster member, or its recovery is unfinished", path)
	}
	d := &Dir{path: path}
	names := d.namesWith(backupPrefix)
	for _, name := range names {
		if err := os.RemoveAll(d.file(name)); err != nil {
			return nil, fmt.Errorf("delete the state from before a recovery: %w", err)
		}
	}
	return names, nil
}

// installBuilt moves a file or directory that the recovery has rebuilt into place, after moving the old one to the
// backup directory. It can be repeated after a crash. If the rebuilt file is gone, an earlier call has installed it,
// provided that the old one is in the backup.
func (r *Rebuild) installBuilt(name, backup string) error {
	built, place := filepath.Join(r.file(rebuildName), name), r.file(name)
	if _, err := os.Stat(built); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(filepath.Join(backup, name)); err != nil {
			return fmt.Errorf("the recovered data in %s is missing, and the old data is still in place: %w", built, err)
		}
		return nil
	}
	if _, err := os.Stat(place); err == nil {
		if err := r.move(place, filepath.Join(backup, name)); err != nil {
			return err
		}
	}
	return r.move(built, place)
}

// move renames a file durably for a recovery. It syncs the target directory before the source directory, so that a
// power failure between the syncs cannot leave the file in neither.
func (r *Rebuild) move(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return fmt.Errorf("finish the recovery: %w", err)
	}
	for _, dir := range slices.Compact([]string{filepath.Dir(to), filepath.Dir(from)}) {
		if err := r.syncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
