package restores

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/test/harness"
)

// An action that is listed twice is drawn twice as often. One that cannot be done at the time does nothing.
var (
	runningActions = []func(*operator){
		(*operator).write, (*operator).write, (*operator).write, (*operator).write, (*operator).flush,
		(*operator).save, (*operator).save, (*operator).saveAndCopy, (*operator).rewriteAOF, (*operator).putRDB,
	}
	stoppedActions = []func(*operator){
		(*operator).copyVolume, (*operator).copyVolume, (*operator).addToMirror, (*operator).moveOut,
		(*operator).putRDB, (*operator).putRDB, (*operator).putRDB, (*operator).putAOF, (*operator).putAOF,
		(*operator).restoreOnlyData, (*operator).moveData, (*operator).unpackOver, (*operator).newVolume,
		(*operator).changeAppendOnly, (*operator).changeSave, (*operator).rename, (*operator).touch,
		(*operator).runRedis, (*operator).runCache, (*operator).newVolumeWithRDB,
		(*operator).followAdvice, (*operator).followAdvice, (*operator).followAdvice, (*operator).followAdvice,
	}
)

const dataDir = "katakv"

// backup is a directory with some of a volume's files. Its RDB file is named dump.rdb.
type backup struct {
	dir string
	// These describe its subdirectory katakv, if it has one.
	own       dataSet
	cleanStop bool
}

// cache is a second server in the same directory.
type cache struct {
	port string
	own  dataSet
}

func (o *operator) both(args ...any) {
	o.note("  %v", args)
	o.katakv.do(args...)
	o.redis.do(args...)
}

func (o *operator) write() { o.both("RPUSH", listKey, o.nextElement()) }

func (o *operator) flush() { o.both(pick(o, "FLUSHALL", "FLUSHDB")) }

func (o *operator) save() { o.both("SAVE") }

func (o *operator) saveAndCopy() {
	o.save()
	o.backUp("cp -a", aofDir)
}

func (o *operator) rewriteAOF() {
	o.both("BGREWRITEAOF")
	for _, s := range []*server{o.katakv, o.redis} {
		harness.Eventually(o.t, func() error {
			info := s.do("INFO", "persistence").Text()
			if !strings.Contains(info, "aof_rewrite_in_progress:0") || !strings.Contains(info, "aof_rewrite_scheduled:0") {
				return errors.New("the AOF rewrite is still running")
			}
			return nil
		})
	}
}

// inBoth runs a command in the volume and in its twin.
func (o *operator) inBoth(script string, args ...string) {
	shell(o.t, o.dir, script, args...)
	shell(o.t, o.twin, script, args...)
}

// changedFiles notes that someone else has changed Redis's files.
func (o *operator) changedFiles(includingRDB bool) {
	o.filesCameLater, o.newRDB, o.disturbed = true, o.newRDB || includingRDB, true
	if o.advice != nil {
		o.advice.doubtful = true
	}
}

// changedData notes that the subdirectory katakv has come from elsewhere.
func (o *operator) changedData(own dataSet, cleanStop bool) {
	o.own, o.cleanStop, o.filesCameLater, o.newRDB, o.disturbed = own, cleanStop, false, true, true
	o.choice, o.follows, o.advice, o.stopped = "", false, nil, config{}
}

// backUp copies or moves the RDB file and other entries of the volume to a new backup.
func (o *operator) backUp(command string, others ...string) {
	b := backup{dir: o.t.TempDir(), own: o.own, cleanStop: o.cleanStop}
	o.note("  backup %d: %s %s %v", len(o.backups), command, o.dbFilename, others)
	o.transfer(command, b.dir, others)
	o.backups = append(o.backups, b)
}

func (o *operator) transfer(command, to string, others []string) {
	if exists(o.dir, o.dbFilename) {
		shell(o.t, o.dir, command+` "$1" "$2/dump.rdb"`, o.dbFilename, to)
	}
	for _, name := range others {
		if exists(o.dir, name) {
			shell(o.t, o.dir, command+` "$1" "$2"`, name, to)
		}
	}
}

func (o *operator) copyVolume() { o.backUp("cp -a", aofDir, dataDir) }

// addToMirror updates a backup that never loses a file.
func (o *operator) addToMirror() {
	o.note("  add to the mirror")
	o.transfer("cp -a", o.mirror, []string{aofDir})
	o.backups = append(o.backups, backup{dir: o.mirror})
}

func (o *operator) moveOut() {
	others := pick(o, nil, []string{aofDir})
	o.backUp("mv", others...)
	shell(o.t, o.twin, `rm -rf "$@"`, append(others, o.dbFilename)...)
	o.changedFiles(false)
}

// backupWith draws a backup that has an entry. It returns -1 if there is none.
func (o *operator) backupWith(name string) int {
	var candidates []int
	for i, b := range o.backups {
		if exists(b.dir, name) {
			candidates = append(candidates, i)
		}
	}
	if candidates == nil {
		return -1
	}
	return pick(o, candidates...)
}

func (o *operator) putRDB() {
	i := o.backupWith("dump.rdb")
	if i >= 0 {
		o.putRDBOf(i)
	}
}

// tryOtherRDB may move the RDB file out and restore another server's. The next call puts the previous one back.
// Independent actions would almost never form that sequence. onTrial is set for the run in between.
func (o *operator) tryOtherRDB() (onTrial bool) {
	switch {
	case o.previous >= 0:
		o.putRDBOf(o.previous)
		o.previous = -1
	case exists(o.dir, o.dbFilename) && o.chance(3):
		o.previous = len(o.backups)
		o.backUp("mv")
		o.putRDBOf(o.foreignBackup())
	}
	return o.previous >= 0
}

// foreignBackup adds a backup from another Redis, and returns its index.
func (o *operator) foreignBackup() int {
	element := o.nextElement()
	o.note("  backup %d: %q from another server", len(o.backups), element)
	o.backups = append(o.backups, backup{dir: filepath.Dir(redisBackup(o.t, element))})
	return len(o.backups) - 1
}

func (o *operator) putRDBOf(i int) {
	script := pick(o, `cp "$1" "$2"`, `cp -p "$1" "$2"`, `cp -p "$1" moved; mv moved "$2"`)
	o.note("  put the RDB file of backup %d back: %s", i, script)
	o.inBoth(script, filepath.Join(o.backups[i].dir, "dump.rdb"), o.dbFilename)
	o.changedFiles(true)
}

func (o *operator) putAOF() {
	i := o.backupWith(aofDir)
	if i < 0 {
		return
	}
	script := pick(o, `cp -rp "$1/$2" .`, `rm -rf "$2"; cp -r "$1/$2" .`)
	o.note("  put the AOF of backup %d back: %s", i, script)
	o.inBoth(script, o.backups[i].dir, aofDir)
	o.changedFiles(false)
}

// putRedisFiles copies what a backup has of Redis's files.
func (o *operator) putRedisFiles(b backup) {
	o.inBoth(`[ ! -e "$1/dump.rdb" ] || cp -a --remove-destination "$1/dump.rdb" "$2"
		[ ! -e "$1/$3" ] || cp -a --remove-destination "$1/$3" .`, b.dir, o.dbFilename, aofDir)
}

// awaitNextFileTime waits until the coarse clock of the file system has advanced, as it does between a person's steps.
func awaitNextFileTime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "clock")
	now := func() int64 {
		must(t, os.WriteFile(path, []byte("tick"), 0o600))
		info, err := os.Stat(path)
		must(t, err)
		return info.ModTime().UnixNano()
	}
	before := now()
	harness.Eventually(t, func() error {
		if now() == before {
			return errors.New("the time of files stands still")
		}
		return nil
	})
}

func (o *operator) restoreOnlyData() {
	i := o.backupWith(dataDir)
	if i < 0 {
		return
	}
	b, script := o.backups[i], `rm -rf "$2"; `+pick(o, `cp -a "$1/$2" .`, `cp -r "$1/$2" .`)
	if o.chance(3) {
		script += `; chown -R "$(id -u)" .`
	}
	o.note("  restore only katakv of backup %d: %s", i, script)
	awaitNextFileTime(o.t)
	shell(o.t, o.dir, script, b.dir, dataDir)
	o.changedData(b.own, b.cleanStop)
}

// changeVolume switches to an empty volume, and returns the old one.
func (o *operator) changeVolume() (old string) {
	old = o.dir
	o.dir, o.twin, o.cache.own = o.t.TempDir(), o.t.TempDir(), ""
	return old
}

// moveData moves the subdirectory katakv to a directory with older files.
func (o *operator) moveData() {
	if len(o.backups) == 0 || !exists(o.dir, dataDir) {
		return
	}
	i, script := o.random.IntN(len(o.backups)), pick(o, `mv "$1/$2" .`, `mv "$1/$2" .; chown -R "$(id -u)" .`)
	o.note("  move katakv to the files of backup %d: %s", i, script)
	old := o.changeVolume()
	o.putRedisFiles(o.backups[i])
	awaitNextFileTime(o.t)
	shell(o.t, o.dir, script, old, dataDir)
	o.changedData(o.own, o.cleanStop)
}

// unpackOver restores a copy of the stopped volume without emptying it first.
func (o *operator) unpackOver() {
	i := o.backupWith(dataDir)
	if i < 0 || !o.backups[i].cleanStop {
		return
	}
	o.note("  unpack backup %d over the volume", i)
	o.restoreWhole(o.backups[i])
}

func (o *operator) restoreWhole(b backup) {
	o.putRedisFiles(b)
	if exists(b.dir, dataDir) {
		awaitNextFileTime(o.t)
		shell(o.t, o.dir, `cp -a --remove-destination "$1/$2" .`, b.dir, dataDir)
		o.changedData(b.own, b.cleanStop)
	}
}

func (o *operator) newVolume() {
	o.changeVolume()
	o.changedData("", false)
	i := o.random.IntN(len(o.backups)+1) - 1
	o.note("  new volume with backup %d", i)
	if i >= 0 {
		o.restoreWhole(o.backups[i])
	}
}

// newVolumeWithRDB restores a backup on a new host.
func (o *operator) newVolumeWithRDB() {
	o.changeVolume()
	o.changedData("", false)
	o.note("  new volume")
	o.putRDBOf(o.foreignBackup())
}

func (o *operator) changeAppendOnly() { o.appendOnly, o.disturbed = !o.appendOnly, true }

func (o *operator) changeSave() { o.noSaves = !o.noSaves }

// rename changes dbfilename, and may move the file too.
func (o *operator) rename() {
	names := []string{"dump.rdb", "other.rdb"}
	old, moves := o.dbFilename, o.chance(2)
	o.dbFilename, o.disturbed = names[1-slices.Index(names, old)], true
	o.note("  rename to %s, with the file: %t", o.dbFilename, moves)
	if moves {
		o.inBoth(`[ ! -e "$1" ] || mv "$1" "$2"`, old, o.dbFilename)
		o.changedFiles(true)
	}
}

// touch changes only attributes, which must restore nothing.
func (o *operator) touch() {
	script := pick(o, `chown -R "$(id -u)" .`, `touch -c "$1"`)
	o.note("  %s", script)
	shell(o.t, o.dir, script, o.dbFilename)
	// Touching a file that the data has come to cannot be told from putting it there.
	if strings.HasPrefix(script, "touch") {
		o.filesCameLater, o.disturbed = o.filesCameLater || o.disturbed, true
	}
}

// runRedis lets Redis use the volume. Its next start must find what it has left.
func (o *operator) runRedis() {
	harness.AcceptOutdatedFiles(o.t, o.dir)
	redis := startRedis(o.t, o.config)
	if !o.chance(4) {
		redis.write(o.nextElement())
	}
	data, how := redis.data(), pick(o, terminate, shutdownSave)
	o.note("  Redis runs, and stops by %s with %q", how, data)
	redis.stop(how)
	persists := o.appendOnly || !o.noSaves || how == shutdownSave
	again := o.reference.loads(o.config)
	if persists && again != data {
		o.t.Fatalf("Redis's next start would serve %q", again)
	}
	shell(o.t, o.twin, `rm -rf "$2" "$3"; for name in "$2" "$3"; do [ ! -e "$1/$name" ] || cp -r "$1/$name" .; done`,
		o.dir, o.dbFilename, aofDir)
	o.changedFiles(true)
}

// runCache starts and flushes a second server while the first is down.
func (o *operator) runCache() {
	if !exists(o.dir, dataDir) {
		return
	}
	o.note("  a cache runs in the same directory")
	second := startKatakv(o.t, config{dir: o.dir, port: o.cache.port, dbFilename: "cache.snapshot"}, "").want(o.cache.own)
	second.do("FLUSHALL")
	o.cache.own = second.write("cache" + o.nextElement()).data()
	second.stop(terminate)
}

func (o *operator) followAdvice() {
	if o.advice != nil {
		o.choice, o.follows = o.advice.choice, true
		o.note("  follow the advice %s", o.choice)
	}
}
