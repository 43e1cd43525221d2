package restores

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// redisBackup returns the path of an RDB file that Redis has written with one element.
func redisBackup(t *testing.T, element string) string {
	c := newConfig(t)
	startRedis(t, c).write(element).stop(terminate)
	return filepath.Join(c.dir, c.dbFilename)
}

// TestNewVolumeWithOnlyAnRDBFile loads the file once, although Redis would look only for an AOF.
func TestNewVolumeWithOnlyAnRDBFile(t *testing.T) {
	t.Parallel()
	backup := redisBackup(t, "backup")
	for _, how := range []stopKind{kill, terminate, shutdownNoSave} {
		c := newConfig(t)
		c.appendOnly = true
		shell(t, c.dir, `cp "$1" .`, backup)
		startKatakv(t, c, "").want("backup").write("later").stop(how)
		startKatakv(t, c, "").want("backup later").stop(terminate)
		startRedis(t, c).want("backup later").stop(kill)
	}
}

func TestNewVolumeWithOnlyAnUnusableRDBFile(t *testing.T) {
	t.Parallel()
	c := newConfig(t)
	c.appendOnly = true
	shell(t, c.dir, `head -c 100 "$1" >dump.rdb`, redisBackup(t, "backup"))
	refused := tryKatakv(t, c, "")
	if refused.conn != nil || !strings.Contains(refused.log(), "move "+c.dir+"/dump.rdb away") {
		t.Fatalf("want a refusal of the truncated file:\n%s", refused.log())
	}
	shell(t, c.dir, ": >dump.rdb")
	startKatakv(t, c, "").want("")
}

// TestRDBFileBesideAnEmptyAOF follows the advice of the first start, after the stop has replaced the file.
func TestRDBFileBesideAnEmptyAOF(t *testing.T) {
	t.Parallel()
	c := newConfig(t)
	c.appendOnly = true
	startRedis(t, c).stop(terminate)
	shell(t, c.dir, `cp "$1" .`, redisBackup(t, "backup"))
	s := startKatakv(t, c, "").want("")
	s.stop(shutdownSave)
	startKatakv(t, c, s.adviceForRDB()).want("backup")
}

// TestUndoOfARestore puts the previous RDB file back after a run that has not replaced the restored one.
func TestUndoOfARestore(t *testing.T) {
	eachLayout(t, func(t *testing.T, c config) {
		backup := redisBackup(t, "backup")
		for _, how := range []stopKind{shutdownNoSave, terminate, kill} {
			c.dir, c.noSaves = t.TempDir(), how == terminate
			startKatakv(t, c, "").write("previous").stop(shutdownSave)
			shell(t, c.dir, `mv dump.rdb previous; cp "$1" .`, backup)
			startKatakv(t, c, "").want("backup").stop(how)
			shell(t, c.dir, "mv previous dump.rdb")
			choice := ""
			if how == kill {
				choice = tryKatakv(t, c, "").offered("replace")
			}
			startKatakv(t, c, choice).want("previous").stop(kill)
		}
	})
}

// TestUndoOfAChosenRestore puts back a file that is equal to the one which the restore of a kept file has left in place.
func TestUndoOfAChosenRestore(t *testing.T) {
	eachLayout(t, func(t *testing.T, c config) {
		s := startKatakv(t, c, "")
		shell(t, c.dir, `cp "$1" .`, redisBackup(t, "backup"))
		s.write("previous").stop(terminate)
		shell(t, c.dir, "cp dump.rdb previous")
		startKatakv(t, c, s.find(`toLoadIt="KATAKV_ADOPT=(replace-[0-9a-f]+)`)).want("backup").stop(shutdownNoSave)
		shell(t, c.dir, "cp previous dump.rdb")
		startKatakv(t, c, tryKatakv(t, c, "").offered("replace")).want("previous")
	})
}

// TestDeclinedFileThatReturns asks again once the file has been away.
func TestDeclinedFileThatReturns(t *testing.T) {
	t.Parallel()
	c, first, second := newConfig(t), redisBackup(t, "first"), redisBackup(t, "second")
	startKatakv(t, c, "").write("own").stop(kill)
	for _, backup := range []string{first, second, first} {
		must(t, os.RemoveAll(filepath.Join(c.dir, c.dbFilename)))
		shell(t, c.dir, `cp "$1" .`, backup)
		startKatakv(t, c, tryKatakv(t, c, "").offered("keep")).want("own").stop(kill)
	}
}
