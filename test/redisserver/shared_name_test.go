package redisserver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/test/harness"
)

// TestBackupThroughASharedName sends each command of a backup script to another member, and reads the files of all.
func TestBackupThroughASharedName(t *testing.T) {
	m := newMembers(t)
	m.start("appendonly yes")
	m.awaitVoters()
	var conns []*client.Conn
	for _, s := range m {
		conns = append(conns, harness.Dial(t, s.address()))
	}
	calls := 0
	next := func() *client.Conn {
		calls++
		return conns[calls%len(conns)]
	}
	do := func(args ...any) client.Value { return harness.Do(t, next(), args...) }
	until := func(done func() bool) {
		harness.Eventually(t, func() error {
			if !done() {
				return errors.New("the snapshot is not complete")
			}
			return nil
		})
	}
	infoHas := func(line string) bool { return strings.Contains(do("INFO", "persistence").Text(), line) }
	const rdb, aof = "dump.rdb", "appendonlydir/*.base.rdb"
	for i, script := range []struct {
		files string
		run   func()
	}{
		{rdb, func() { do("SAVE") }},
		{rdb, func() {
			before := do("LASTSAVE").Int
			do("BGSAVE")
			until(func() bool { return do("LASTSAVE").Int != before })
		}},
		{rdb, func() {
			do("BGSAVE")
			until(func() bool { return infoHas("rdb_bgsave_in_progress:0") })
		}},
		{aof, func() {
			do("BGREWRITEAOF")
			until(func() bool { return infoHas("aof_rewrite_in_progress:0") })
		}},
		{aof, func() { do("CONFIG", "SET", "auto-aof-rewrite-percentage", 0) }},
	} {
		value := fmt.Sprint("script-", i)
		do("SET", "k", value)
		script.run()
		for node, s := range m {
			names, _ := filepath.Glob(s.path(script.files)) // the patterns are valid
			if len(names) != 1 || !strings.Contains(s.read(strings.TrimPrefix(names[0], s.dir)), value) {
				t.Fatalf("script %d: %q of member %d lack the last write", i, names, node)
			}
		}
	}

	// A directory in the place of the temporary file makes snapshots fail.
	must(t, os.MkdirAll(m[0].path("temp-katakv-dump.rdb/obstacle"), 0o755))
	m[1].want("SAVE => temp-katakv-dump.rdb\nCONFIG SET auto-aof-rewrite-percentage 0 => the snapshot failed")
	must(t, os.RemoveAll(m[0].path("temp-katakv-dump.rdb")))
	m[1].want("SAVE => OK")
	before := do("LASTSAVE").Int
	m[0].kill()
	m[1].want("BGSAVE => it does not answer")
	conns = conns[1:]
	until(func() bool { return infoHas("rdb_bgsave_in_progress:0") })
	for range conns {
		if !infoHas("rdb_last_bgsave_status:err") {
			t.Error("INFO reports success without a member")
		}
	}
	for range conns {
		if do("LASTSAVE").Int != before {
			t.Error("LASTSAVE has changed without a member")
		}
	}
}
