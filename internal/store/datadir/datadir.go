package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/filelock"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/store/raftlog"
)

const (
	lockName     = "LOCK"
	identityName = "IDENTITY"
	mapName      = "MAP"
	stateName    = "state"
	failedName   = "FAILED"
	joinName     = "JOIN"
	peersName    = "PEERS"

	// fsckName is in the root of every new ext file system. A whole disk may be mounted as the data directory.
	fsckName = "lost+found"
)

// Dir is an open data directory.
type Dir struct {
	path     string
	sync     func(*os.File) error // makes a file or directory durable; tests replace it
	lock     *os.File
	identity Identity
}

// Open opens and locks the directory at path, which it creates if absent. It returns an error if another process uses
// the directory, its format is unknown, its identity is damaged, or missing although there is data, a log is missing,
// or a marker says that its disk has failed. It changes no existing files, except that it removes the files of an
// unfinished recovery that was never committed.
func Open(path string) (*Dir, error) { return open(path, (*os.File).Sync) }

// open implements [Open]: it creates and locks a node's data directory, and checks that the node may start from it.
// Tests replace sync.
func open(path string, sync func(*os.File) error) (*Dir, error) {
	d := &Dir{path: path, sync: sync}
	created, err := d.createAndLock()
	if err != nil {
		return nil, err
	}
	err = d.check()
	// A committed recovery has another stage, so any recovery files here were never committed and can be deleted.
	if err == nil && d.identity.Active() {
		err = d.dropRebuild()
	}
	// An earlier process may have created the directory and died before it synced the parent.
	if err == nil && !created && d.identity.Empty() {
		err = d.syncParent()
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *Dir) createAndLock() (created bool, err error) {
	if created, err = d.create(); err != nil {
		return false, fmt.Errorf("create data directory: %w%s", err, d.permissionAdvice(err))
	}
	return created, d.lockOrFail()
}

// create creates the directory and its missing parents, and makes their names durable: if a power failure removed the
// whole directory, the node would have forgotten its votes.
func (d *Dir) create() (created bool, err error) {
	var parents []string
	for dir := filepath.Clean(d.path); ; {
		_, err := os.Stat(dir)
		parent := filepath.Dir(dir)
		if parent == dir || !errors.Is(err, fs.ErrNotExist) {
			break
		}
		parents = append(parents, parent)
		dir = parent
	}
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return false, err
	}
	for _, parent := range parents {
		if err := d.syncDir(parent); err != nil {
			return false, err
		}
	}
	return len(parents) > 0, nil
}

// syncParent makes the name of an empty data directory durable, because the process that created the directory may have
// died before it did so. A parent without read permission cannot be synced, which is not an error.
func (d *Dir) syncParent() error {
	if err := d.syncDir(filepath.Dir(filepath.Clean(d.path))); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}

// lockOrFail locks the directory until Close. It returns an error if another process has it open.
func (d *Dir) lockOrFail() error {
	lock, err := os.OpenFile(d.file(lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("open lock of data directory %s: %w%s", d.path, err, d.permissionAdvice(err))
	}
	if err := filelock.Try(lock); err != nil {
		_ = lock.Close()
		if errors.Is(err, filelock.ErrHeld) {
			return fmt.Errorf("data directory %s is %w: stop it, or choose another --data", d.path, ErrInUse)
		}
		return fmt.Errorf("lock data directory %s: %w", d.path, err)
	}
	d.lock = lock
	return nil
}

// permissionAdvice returns a suffix for an error message that tells the operator how to make the data directory
// writable. It is empty unless err is a permission error or reports a read-only file system.
func (d *Dir) permissionAdvice(err error) string {
	const advice = ": make it writable for the user who runs katakv, or choose another --data"
	switch {
	case errors.Is(err, syscall.EROFS):
		return advice
	case !errors.Is(err, fs.ErrPermission):
		return ""
	}
	command := fmt.Sprintf("chown -R %d:%d %s", os.Geteuid(), os.Getegid(), d.path)
	if _, err := os.Stat(d.path); err != nil {
		command = "mkdir -p " + d.path + " && " + command
	}
	return advice + ". As root, run '" + command + "'; for a container, run it on the host with the mount's source path"
}

// check reads the directory's identity at startup, and returns an error if the node must not start from it: after an
// interrupted adoption or recovery, if it is marked as failed, if it has files but no valid identity, or if a Raft log
// is lost. An interrupted bootstrap counts as an empty directory.
func (d *Dir) check() error {
	if err := d.checkAdoption(); err != nil {
		return err
	}
	err := d.readIdentity()
	// This precedes the check for the file FAILED, which an interrupted recovery may not have moved away yet.
	if err == nil && d.identity.Stage == recovering {
		return fmt.Errorf("recovery of data directory %s was interrupted: run 'katakv recover apply' again", d.path)
	}
	if failed := d.checkMarker(); failed != nil {
		return failed
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return d.checkEmpty(false)
	case err != nil:
		return err
	case d.identity.Stage == preparing:
		d.identity = Identity{}
		return d.checkEmpty(true)
	}
	return d.checkLogs()
}

// checkLogs refuses a directory that has lost a log. The node would have forgotten its votes and acknowledged writes.
func (d *Dir) checkLogs() error {
	missing, err := d.missingLog()
	if missing != "" {
		return fmt.Errorf("%s is missing or empty: it is the Raft log, with this node's writes and votes: restore "+
			"it, or %s", missing, katakv.RejoinAdvice)
	}
	return err
}

// missingLog returns the path of a Raft log that is missing or has no segment files, or an empty string. Such a node
// has lost votes and acknowledged writes. No log counts as missing before the identity records that the logs were
// created.
func (d *Dir) missingLog() (string, error) {
	if !d.identity.Logs {
		return "", nil
	}
	for i := range d.identity.Cores {
		files, err := os.ReadDir(d.LogPath(i))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("look for the raft log: %w", err)
		}
		if !slices.ContainsFunc(files, func(f fs.DirEntry) bool { return raftlog.IsSegment(f.Name()) }) {
			return d.LogPath(i), nil
		}
	}
	return "", nil
}

// RecordLogs records durably in the identity that the node has created its Raft logs. From then on a missing log is an
// error, because it means that votes and acknowledged writes were lost.
func (d *Dir) RecordLogs() error {
	if d.identity.Logs {
		return nil
	}
	id := d.identity
	id.Logs = true
	return d.SetIdentity(id)
}

// AutoMemory reports whether the node in a directory derives its default memory settings from the machine's memory.
// That is so for a new node, and for one that was created that way. Errors in the directory are left for [Open] to
// report.
func AutoMemory(path string) bool {
	d := &Dir{path: path}
	err := d.readIdentity()
	return errors.Is(err, fs.ErrNotExist) || d.identity.AutoMemory
}

// Peek reads the identity and the cached cluster map of a data directory without locking it, for decisions before the
// node starts. Both are zero if the directory belongs to no cluster, which includes an interrupted bootstrap.
func Peek(path string) (Identity, *placement.Map, error) {
	d := &Dir{path: path}
	if err := d.readIdentity(); errors.Is(err, fs.ErrNotExist) || d.identity.Stage == preparing {
		return Identity{}, nil, nil
	} else if err != nil {
		return Identity{}, nil, err
	}
	m, err := d.Map()
	return d.identity, m, err
}

// readIdentity loads the file IDENTITY, which names the directory's node and cluster, into d.identity. The error wraps
// fs.ErrNotExist if there is no such file. An unknown format is reported differently from corruption, because the
// operator must react differently.
func (d *Dir) readIdentity() error {
	data, err := os.ReadFile(d.file(identityName))
	if err != nil {
		return fmt.Errorf("read identity: %w", err)
	}
	id, err := decodeIdentity(data)
	if _, ok := errors.AsType[formatError](err); ok {
		return fmt.Errorf("data directory %s %w", d.path, err)
	}
	if err != nil {
		return fmt.Errorf("%s is damaged (%w), so the node's identity is unknown: %s",
			d.file(identityName), err, katakv.RejoinAdvice)
	}
	d.identity = id
	return nil
}

// checkMarker returns an error if the directory has the file FAILED, which a node writes when its disk fails or when
// the directory turns out to be an old copy, or to have diverged. The file counts whatever its contents: a failed disk
// may have kept the file and lost its text.
func (d *Dir) checkMarker() error {
	reason, failed := d.marker()
	if !failed {
		return nil
	}
	if why, old := strings.CutPrefix(reason, oldCopyPrefix); old {
		return d.outdatedError(why)
	}
	if why, diverged := strings.CutPrefix(reason, divergedPrefix); diverged {
		return d.divergedError(why)
	}
	return &SuspectError{fmt.Sprintf("this node stopped because its disk failed (%s), so the data in %s can no longer "+
		"be trusted: on a healthy disk, %s", reason, d.path, katakv.RejoinAdvice)}
}

// marker reports whether the file FAILED exists, which bars the node from starting, and returns the reason in it. An
// empty or unreadable file counts too, because a failed disk may lose the text.
func (d *Dir) marker() (reason string, failed bool) {
	text, err := os.ReadFile(d.file(failedName))
	if errors.Is(err, fs.ErrNotExist) {
		return "", false
	}
	reason = strings.TrimSpace(string(text))
	if err != nil {
		reason = err.Error()
	} else if reason == "" {
		reason = "no reason was recorded"
	}
	return reason, true
}

// checkEmpty returns an error if a directory without a complete identity has unexpected files. They may belong to
// another program, or to a node that has lost its identity: treated as new, that node would forget its votes. If
// bootstrapStarted is set, the files of an interrupted bootstrap are accepted; Prepare removes them.
func (d *Dir) checkEmpty(bootstrapStarted bool) error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return fmt.Errorf("read data directory: %w", err)
	}
	for _, e := range entries {
		switch name := e.Name(); {
		case name == lockName, name == fsckName, name == identityName, name == identityName+temporarySuffix:
		case name == joinName, name == joinName+temporarySuffix:
		case name == ConfigRecordName, name == ConfigRecordName+temporarySuffix:
		case name == adoptedName, name == adoptedName+temporarySuffix, name == loadingName:
		case name == refusedName, name == appliedName, strings.HasPrefix(name, runPrefix),
			strings.HasPrefix(name, replacedPrefix):
		case bootstrapStarted && slices.Contains(initialNames, name):
		case name == "dump.rdb", name == "appendonlydir":
			return fmt.Errorf("data directory %s contains %q, so it belongs to Redis: adopt its data with "+
				"'katakv redis-server --dir %[1]s', or choose an empty one and run 'katakv import'", d.path, name)
		case isDataFile(name):
			return fmt.Errorf("data directory %s contains %q but no valid %s, so the node's identity is unknown: "+
				"restore that file, or %s", d.path, name, identityName, katakv.RejoinAdvice)
		default:
			return fmt.Errorf("data directory %s contains %q but no %s, so KataKV did not create it: choose an empty "+
				"one", d.path, name, identityName)
		}
	}
	return nil
}

// initialNames are the files that a bootstrap writes before the directory belongs to a cluster.
var initialNames = []string{stateName, mapName, mapName + temporarySuffix}

// isDataFile reports whether only a node of a cluster has a file with this name.
func isDataFile(name string) bool {
	return isLog(name) || name == peersName || name == rebuildName || strings.HasPrefix(name, backupPrefix) ||
		slices.Contains(initialNames, name)
}

func isLog(name string) bool { return strings.HasPrefix(name, "log-") }

func (d *Dir) file(name string) string { return filepath.Join(d.path, name) }

// Path returns the directory's path.
func (d *Dir) Path() string { return d.path }

// LogPath returns the directory of the log of core i.
func (d *Dir) LogPath(i int) string { return d.file(fmt.Sprintf("log-%d", i)) }

// StatePath returns the directory of the state engine.
func (d *Dir) StatePath() string { return d.file(stateName) }

// Identity returns the node and cluster to which the directory belongs.
func (d *Dir) Identity() Identity { return d.identity }

// Prepare records, durably, that a bootstrap as id has begun, and removes the files of an earlier attempt. Until
// SetIdentity sets a later stage, a restart treats the directory as empty.
func (d *Dir) Prepare(id Identity) error {
	if !d.identity.Empty() {
		return fmt.Errorf("data directory %s already belongs to node %v", d.path, d.identity.Node)
	}
	id.Stage = preparing
	if _, err := d.writeIdentity(id); err != nil {
		return err
	}
	for _, name := range initialNames {
		if err := os.RemoveAll(d.file(name)); err != nil {
			return fmt.Errorf("clean up an interrupted bootstrap: %w", err)
		}
	}
	return d.syncDir(d.path)
}

// SetIdentity replaces the file IDENTITY durably. That write commits a change such as a bootstrap or a recovery, so it
// must be the last step of the change. An active node no longer needs its join token, which is removed.
func (d *Dir) SetIdentity(id Identity) error {
	id, err := d.writeIdentity(id)
	if err != nil {
		return err
	}
	d.identity = id
	if id.Active() {
		return d.removeToken()
	}
	return nil
}

// writeIdentity replaces the file IDENTITY durably, in the current format, and returns the identity as written. It
// leaves d.identity to the caller, because Prepare needs the directory to still count as empty.
func (d *Dir) writeIdentity(id Identity) (Identity, error) {
	id.Format = formatVersion
	data, err := id.encode()
	if err != nil {
		return id, fmt.Errorf("encode %s: %w", identityName, err)
	}
	return id, d.replaceFile(identityName, data)
}

// NextBoot durably records a new start of the node, with a random mark by which peers detect an old copy of the
// directory. It returns the number of the start, and for how long from now the lease grants of earlier starts may still
// be valid; the node must not vote during that time. grant is the firm period of the grants of this start:
// the time for which they bind the node even if it crashes.
func (d *Dir) NextBoot(grant time.Duration) (boot katakv.BootID, earlierGrant time.Duration, err error) {
	id := d.identity
	earlierGrant = id.LeaseGrant
	id.Boot++
	id.Marks = addMark(id.Marks)
	// Keep the maximum: if this process dies soon, a longer grant of an earlier start may still be valid.
	id.LeaseGrant = max(id.LeaseGrant, grant)
	return id.Boot, earlierGrant, d.SetIdentity(id)
}

// Map returns the cached cluster map, or nil if there is none or the directory belongs to no cluster.
func (d *Dir) Map() (*placement.Map, error) {
	if d.identity.Empty() {
		return nil, nil
	}
	data, err := os.ReadFile(d.file(mapName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read cached cluster map: %w", err)
	}
	m, err := placement.Decode(data)
	if err != nil {
		return nil, fmt.Errorf("decode %s: %w", d.file(mapName), err)
	}
	return m, nil
}

// SetMap caches a cluster map durably.
func (d *Dir) SetMap(m *placement.Map) error { return d.replaceFile(mapName, m.Encode()) }

// Fail creates the file FAILED, which keeps this directory from being used again. Its existence is the marker; its
// contents are reasons for people, one line for each call. The file is created in place, not replaced atomically,
// because that needs a sync, which is just what may fail here.
//
// The marker works even if it is only in the page cache: it then guards against wrong data in the page cache. After a
// reboot both are gone, and the disk shows what it really contains. Fail still tries all syncs, each whatever the
// result of the one before. An error wraps their failures; the marker may exist nevertheless.
func (d *Dir) Fail(reason error) error {
	f, err := os.OpenFile(d.file(failedName), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("mark data directory as failed: %w", err)
	}
	_, err = fmt.Fprintln(f, reason)
	if err := errors.Join(err, d.sync(f), f.Close(), d.syncDir(d.path)); err != nil {
		return fmt.Errorf("mark data directory as failed: %s may not be durable: %w", f.Name(), err)
	}
	return nil
}

// Close releases the directory.
func (d *Dir) Close() error {
	if err := filelock.Close(d.lock); err != nil {
		return fmt.Errorf("release data directory: %w", err)
	}
	return nil
}

// temporarySuffix ends the name of a file that is being written.
const temporarySuffix = ".new"

// replaceFile replaces the contents of a file in the data directory atomically and durably: after a crash it has either
// the old or the new contents. It syncs a temporary file, renames it, and syncs the directory.
func (d *Dir) replaceFile(name string, data []byte) error {
	path := d.file(name)
	f, err := os.OpenFile(path+temporarySuffix, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("replace %s: %w", path, err)
	}
	_, err = f.Write(data)
	if err == nil {
		err = d.sync(f)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("replace %s: %w", path, err)
	}
	if err := os.Rename(path+temporarySuffix, path); err != nil {
		return fmt.Errorf("replace %s: %w", path, err)
	}
	return d.syncDir(d.path)
}

// syncDir syncs a directory, so that names created, renamed or removed in it survive a power failure.
func (d *Dir) syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("sync %s: %w", dir, err)
	}
	if err := errors.Join(disk.IgnoreUnsupported(d.sync(f)), f.Close()); err != nil {
		return fmt.Errorf("sync %s: %w", dir, err)
	}
	return nil
}
