package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// volume is a directory in which `katakv redis-server` runs again and again. The key k says which data it has.
type volume struct {
	t    *testing.T
	dir  string
	args []string
}

func (v volume) start(words ...string) *adopter {
	v.t.Helper()
	return adopt(v.t, v.dir, slices.Concat(v.args, words)...)
}

// serves starts the node, checks the key, sets it, and ends the node with a signal.
func (v volume) serves(want, next string, signal os.Signal, words ...string) *adopter {
	v.t.Helper()
	a := v.start(words...)
	if got := harness.Do(v.t, harness.Dial(v.t, a.addr), "GETSET", "k", next).Text(); got != want {
		v.t.Fatalf("got %q, want %q:\n%s", got, want, a.log())
	}
	a.stop(signal)
	return a
}

func (v volume) refuses(wanted ...string) string {
	v.t.Helper()
	return refusal(v.t, v.dir, v.args, wanted...)
}

// put replaces the RDB file as mv does.
func (v volume) put(snapshot string) {
	v.t.Helper()
	check(v.t, os.RemoveAll(filepath.Join(v.dir, "dump.rdb")))
	writeFiles(v.t, v.dir, map[string]string{"dump.rdb": snapshot})
}

func eachLayout(t *testing.T, test func(v volume)) {
	t.Parallel()
	for layout, args := range layouts {
		t.Run(layout, func(t *testing.T) {
			t.Parallel()
			test(volume{t, t.TempDir(), args})
		})
	}
}

func TestRestoreOfASnapshot(t *testing.T) {
	eachLayout(t, func(v volume) {
		t, original := v.t, rdbOf(v.t, "k", "redis")
		v.start().stop(os.Kill)
		v.put(original) // the node has no keys, but no stop has said so
		v.serves("redis", "1", syscall.SIGTERM)
		first := readFile(t, v.dir, "dump.rdb")
		v.serves("1", "2", syscall.SIGTERM)

		writeFiles(t, v.dir, map[string]string{"dump.rdb": first}) // in place, as cp does
		v.serves("1", "3", syscall.SIGTERM).wantLog(t, "restoring Redis's files")
		v.put(original)
		v.serves("redis", "4", os.Kill)
		v.serves("4", "5", syscall.SIGTERM) // a restored file is loaded once
		v.serves("5", "6", os.Kill).wantLog(t, "data that a restore has replaced")
		a := v.serves("6", "7", os.Kill)
		a.wantLog(t, "may be newer")

		v.put(first) // after a crash, the data has writes that no snapshot has
		replace := choiceIn(t, v.refuses("may have later writes"), "replace")
		v.serves("1", "8", syscall.SIGTERM, replace)
		v.serves("8", "9", syscall.SIGTERM, replace)

		v.put(strings.Replace(first, "\x01k", "\x01K", 1))
		v.serves("9", "10", syscall.SIGTERM, choiceIn(t, v.refuses("checksum"), "keep"))

		replaced, _ := filepath.Glob(v.dir + "/katakv/replaced-*")
		var values []string
		for _, data := range replaced {
			old := adopt(t, t.TempDir(), "KATAKV_DATA="+data)
			values = append(values, harness.Do(t, harness.Dial(t, old.addr), "GET", "k").Text())
			old.stop(os.Kill)
		}
		if slices.Sort(values); !slices.Equal(values, []string{"", "2", "3", "7"}) {
			t.Errorf("the replaced data has %q", values)
		}
	})
}

// TestRedisHasRunMeanwhile loads what Redis has written only if Redis had all data.
func TestRedisHasRunMeanwhile(t *testing.T) {
	eachLayout(t, func(v volume) {
		redisRuns := func(want string, command ...any) {
			addr := startIn(v.t, require.Redis, v.dir, v.args...)
			harness.WantGet(v.t, addr, "k", want)
			harness.Do(v.t, harness.Dial(v.t, addr), command...)
			shutDown(v.t, addr, "SAVE")
		}
		v.serves("", "ours 1", syscall.SIGTERM)
		redisRuns("ours 1", "SET", "k", "redis")
		v.serves("redis", "ours 2", syscall.SIGTERM)
		redisRuns("ours 2", "PING")
		v.serves("ours 2", "ours 3", syscall.SIGTERM)
		v.serves("ours 3", "ours 4", os.Kill)
		harness.AcceptOutdatedFiles(v.t, v.dir)
		redisRuns("ours 3", "SET", "k", "stale")
		v.serves("ours 4", "ours 5", syscall.SIGTERM, choiceIn(v.t, v.refuses("may have later writes"), "keep"))
	})
}

// TestChangedSettingsRestoreNothing points the node at older snapshots of its own.
func TestChangedSettingsRestoreNothing(t *testing.T) {
	t.Parallel()
	// With another port too, another dbfilename would be a second server.
	v := volume{t, t.TempDir(), []string{"--port", require.FreePort(t)}}
	v.serves("", "1", syscall.SIGTERM, "--appendonly", "yes", "--dbfilename", "old.rdb")
	v.serves("1", "2", syscall.SIGTERM)
	refusal(t, v.dir, append(v.args, "--dbfilename", "old.rdb"), "old.rdb of 2")
	v.serves("2", "3", syscall.SIGTERM, appendOnly...)
	v.serves("3", "4", syscall.SIGTERM, "--save", "").wantLog(t, filesOutdated)
	a := v.serves("4", "5", syscall.SIGTERM, "--save", "")
	v.serves("3", "6", syscall.SIGTERM, choiceIn(t, a.log(), "replace"))
}

// TestStopLeavesWhatRedisLoads repairs an emptied file, and writes the AOF that the configuration still names.
func TestStopLeavesWhatRedisLoads(t *testing.T) {
	eachLayout(t, func(v volume) {
		redisHas := func(want string) {
			addr := loadedBy(v.t, require.Redis, v.dir, v.args...)
			harness.WantGet(v.t, addr, "k", want)
			shutDown(v.t, addr, "NOSAVE")
		}
		v.serves("", "1", syscall.SIGTERM)
		writeFiles(v.t, v.dir, map[string]string{"dump.rdb": ""})
		a := v.start()
		a.stop(syscall.SIGTERM)
		a.wantLog(v.t, "files are empty")
		redisHas("1")

		a = v.start()
		conn := harness.Dial(v.t, a.addr)
		harness.Do(v.t, conn, "CONFIG", "SET", "appendonly", "no")
		harness.Do(v.t, conn, "SET", "k", "2")
		a.stop(syscall.SIGTERM)
		redisHas("2")
	})
}

// writeMegabytes makes the node flush its engine and begin new log segments.
func writeMegabytes(t *testing.T, addr string, megabytes int) {
	t.Helper()
	conn, value := harness.Dial(t, addr), strings.Repeat("x", 1<<20)
	for i := range megabytes {
		harness.Do(t, conn, "SET", fmt.Sprint("filler", i%8), value)
	}
}

// TestUnpackingOverTheVolume restores archives without emptying the volume first.
func TestUnpackingOverTheVolume(t *testing.T) {
	eachLayout(t, func(v volume) {
		t, stopped, running := v.t, filepath.Join(v.t.TempDir(), "tar"), filepath.Join(v.t.TempDir(), "tar")
		v.args = append(slices.Clone(v.args), "KATAKV_MEMORY=128MiB") // small memtables are flushed often
		run := func(megabytes int, signal os.Signal) {
			a := v.start()
			harness.Do(t, harness.Dial(t, a.addr), "SET", "k", "later")
			writeMegabytes(t, a.addr, megabytes)
			harness.Do(t, harness.Dial(t, a.addr), "SAVE")
			a.stop(signal)
		}
		v.serves("", "stopped", syscall.SIGTERM)
		runTool(t, "tar", "-cf", stopped, "-C", v.dir, ".")
		run(20, syscall.SIGTERM)
		runTool(t, "tar", "-xf", stopped, "-C", v.dir)
		v.serves("stopped", "", os.Kill).wantLog(t, "a copy was unpacked")
		for range 3 {
			run(harness.Sized(20, 60), syscall.SIGTERM)
		}
		runTool(t, "tar", "-xf", stopped, "-C", v.dir, "--wildcards", "./katakv/[IRS]*") // an interrupted restore
		v.refuses("files from different times")
		runTool(t, "tar", "-xf", stopped, "-C", v.dir)

		a := v.start()
		conn := harness.Dial(t, a.addr)
		if got := harness.Do(t, conn, "GETSET", "k", "running").Text(); got != "stopped" || harness.Do(t, conn, "DBSIZE").Int != 1 {
			t.Fatalf("got %q, or later keys", got)
		}
		harness.Do(t, conn, "SAVE")
		copyRunning(t, "tar", "-cf", running, "-C", v.dir, ".")
		harness.Do(t, conn, "SET", "k", "later")
		a.stop(syscall.SIGTERM)
		runTool(t, "tar", "-xf", running, "-C", v.dir)
		v.serves("running", "", syscall.SIGTERM)

		run(20, os.Kill)
		runTool(t, "tar", "-xf", running, "-C", v.dir)
		v.serves("running", "", os.Kill, choiceIn(t, v.refuses("files from different times"), "replace"))
	})
}

// copyRunning runs a tool that complains if files change or vanish meanwhile.
func copyRunning(t *testing.T, name string, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), require.Tool(t, name), args...).CombinedOutput()
	if err != nil && !regexp.MustCompile("file changed as|removed before|vanished|No such file").Match(out) {
		t.Fatalf("%s: %v: %s", name, err, out)
	}
}

// TestCopiesOfARunningNode copies the volume slowly while clients write. Each copy must start with a consistent state,
// by itself or with the variable that it names.
func TestCopiesOfARunningNode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := adopt(t, dir, fourShards, "KATAKV_MEMORY=128MiB")
	harness.LoadWorkload(t, a.addr)
	w, conn := harness.StartWorkload(t, a.addr), harness.Dial(t, a.addr)
	copies := map[string]harness.WorkloadProgress{}
	for i := range harness.Sized(3, 30) {
		to, before := t.TempDir(), w.Advance(t)
		harness.Do(t, conn, "SAVE")
		var writing sync.WaitGroup
		writing.Go(func() { writeMegabytes(t, a.addr, 4<<(i%4)) })
		copyRunning(t, "rsync", "--archive", "--bwlimit=50M", dir+"/", to)
		writing.Wait()
		copies[to] = before
	}
	w.Stop()
	a.stop(os.Kill)
	refused := 0
	for to, before := range copies {
		restored := launchAdopter(t, to)
		if !restored.awaitServing(t) {
			restored.wantLog(t, "dump.rdb of 2")
			restored, refused = adopt(t, to, choiceIn(t, restored.log(), "replace")), refused+1
		}
		harness.CheckWorkload(t, restored.addr, before)
		restored.stop(os.Kill)
	}
	t.Logf("%d of %d copies needed the variable", refused, len(copies))
}

// damages make a data directory unusable, in each way that has a message of its own.
var damages = map[string]func(t *testing.T, data string){
	"no identity":      removing("IDENTITY"),
	"damaged identity": overwriting("IDENTITY", 60),
	"no map":           removing("MAP"),
	"damaged map":      overwriting("MAP", 0),
	"no log":           removing("log-0"),
	"damaged log":      overwriting("log-0/*.raftlog", 4),
	"short log":        eachMatch("log-0/*.raftlog", func(path string) error { return os.Truncate(path, 0) }),
	"no engine":        removing("state"),
	"no tables":        removing("state/*.sst"),
	"damaged manifest": overwriting("state/MANIFEST-*", 10),
}

func removing(pattern string) func(*testing.T, string) {
	return eachMatch(pattern, os.RemoveAll)
}

func overwriting(pattern string, offset int64) func(*testing.T, string) {
	return eachMatch(pattern, func(path string) error {
		file, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err == nil {
			defer file.Close()
			_, err = file.WriteAt([]byte("damage"), offset)
		}
		return err
	})
}

func eachMatch(pattern string, change func(path string) error) func(*testing.T, string) {
	return func(t *testing.T, data string) {
		t.Helper()
		paths, _ := filepath.Glob(filepath.Join(data, pattern))
		if len(paths) == 0 {
			t.Fatalf("no file matches %s", pattern)
		}
		for _, path := range paths {
			check(t, change(path))
		}
	}
}

func recoveryIn(t *testing.T, log, verb string) string {
	t.Helper()
	choice := regexp.MustCompile("KATAKV_RECOVER=" + verb + "-[0-9a-f]+").FindString(log)
	if choice == "" || strings.Contains(log, "--join") {
		t.Fatalf("the log offers no %s, or another node:\n%s", verb, log)
	}
	return choice
}

// TestAdviceForDamage follows the message of each refusal, after a supervisor has started the node once more.
func TestAdviceForDamage(t *testing.T) {
	t.Parallel()
	intact := volume{t: t, dir: t.TempDir()}
	intact.serves("", "saved", syscall.SIGTERM)
	intact.serves("saved", "unsaved", os.Kill)
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := volume{t: t, dir: t.TempDir()}
			check(t, os.CopyFS(v.dir, os.DirFS(intact.dir)))
			damage(t, v.dir+"/katakv")
			check(t, os.Chtimes(v.dir+"/dump.rdb", time.Time{}, time.Unix(0, 0))) // the date is not the file's
			log := v.refuses("dump.rdb of 2")
			replace := choiceIn(t, log, "replace")
			if v.refuses(replace); strings.Contains(log, "--join") {
				t.Errorf("the advice needs another node:\n%s", log)
			}
			v.serves("saved", "new", os.Kill, replace)
			v.serves("new", "", os.Kill, replace)
		})
	}
	t.Run("without a snapshot", func(t *testing.T) {
		v := volume{t: t, dir: t.TempDir()}
		v.serves("", "lost", os.Kill)
		damages["no log"](t, v.dir+"/katakv")
		empty := recoveryIn(t, v.refuses(), "empty")
		v.serves("", "new", os.Kill, empty)
		v.serves("new", "", os.Kill, empty)
	})
	t.Run("a short log after a stop", func(t *testing.T) {
		v := volume{t, t.TempDir(), []string{"--save", ""}}
		v.serves("", "lost", syscall.SIGTERM)
		damages["short log"](t, v.dir+"/katakv")
		v.serves("", "new", os.Kill, recoveryIn(t, v.refuses("lacks acknowledged writes"), "retry"))
		v.serves("new", "", os.Kill)
	})
	t.Run("damaged records", func(t *testing.T) {
		v := volume{t, t.TempDir(), []string{"--maxmemory", "1gb"}}
		v.serves("", "saved", syscall.SIGTERM)
		for _, name := range []string{"ADOPTED", "STOPPED", "MAXMEMORY"} {
			overwriting(name, 0)(t, v.dir+"/katakv")
		}
		v.serves("saved", "", os.Kill, choiceIn(t, v.refuses(), "keep"))
	})
}
