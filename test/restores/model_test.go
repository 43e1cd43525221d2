package restores

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// startsPerSequence lets a backup be taken, outlive some runs, and be restored.
const startsPerSequence = 6

// TestOperators draws what operators do, and checks after each start:
//
//   - KataKV serves what Redis would, or its own data, or asks. It replaces its data only by files that came later.
//   - It loads the backup in a new volume. It loads or asks about a file that was put there since the stop, unless
//     that is as the present data has left it. Advice is not enough in these cases.
//   - If it does not serve what Redis would, the advice in its log leads there, also after further starts.
//   - No data set that Redis would still have in some file is gone.
//
// For the last one, a real Redis gets the same commands and files in a twin of the volume.
func TestOperators(t *testing.T) {
	for _, seed := range require.Seeds(t, harness.Sized(20, 1000)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			o := newOperator(t, seed)
			defer func() {
				if t.Failed() {
					t.Logf("the steps:\n%s", strings.Join(o.steps, "\n"))
				}
			}()
			for range startsPerSequence {
				onTrial := o.tryOtherRDB()
				if onTrial && !o.chance(4) { // the operator usually only looks at the data
					o.start()
					o.stop()
					continue
				}
				o.doSome(2, stoppedActions)
				o.start()
				o.doSome(4, runningActions)
				o.stop()
			}
		})
	}
}

// operator is the state of one sequence.
type operator struct {
	t         *testing.T
	random    *rand.Rand
	reference *reference
	steps     []string
	writes    int

	// config is KataKV's. twin is the volume that only Redis has used.
	config
	twin, twinPort string
	katakv, redis  *server

	// own is the data in the subdirectory katakv, and cleanStop says how its last run has ended.
	own       dataSet
	cleanStop bool
	// filesCameLater is set if Redis's files were changed by others since that data has been in its place. newRDB is
	// set if that includes the RDB file.
	filesCameLater, newRDB bool
	// disturbed is set if the volume or the configuration was changed since the last start.
	disturbed bool
	// stopped is the configuration of the last stop, or zero if the data has come from elsewhere since.
	stopped config
	// left is what Redis's files had at the stops of the present data, since it has last replaced the RDB file.
	left []dataSet
	// previous is the index of the backup with the RDB file that tryOtherRDB has moved out, or -1.
	previous int

	// choice is KATAKV_ADOPT, which may be left in place. follows is set while it is that of advice.
	choice  string
	follows bool
	advice  *advice

	backups []backup
	mirror  string
	cache   cache
}

// advice is a choice that a log has offered, and the data to which it must lead.
type advice struct {
	choice string
	want   dataSet
	// doubtful is set once the operator may have removed its files, or the data was replaced.
	doubtful bool
	// laterKept counts the snapshots that were kept since.
	laterKept int
}

func newOperator(t *testing.T, seed uint64) *operator {
	o := &operator{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), reference: newReference(t), config: newConfig(t),
		twin: t.TempDir(), twinPort: require.FreePort(t), mirror: t.TempDir(), cache: cache{port: require.FreePort(t)},
		previous: -1,
	}
	o.appendOnly, o.noSaves = o.chance(2), o.chance(4)
	if o.chance(2) {
		o.runRedis()
	}
	return o
}

// chance is true once in n times.
func (o *operator) chance(n int) bool { return o.random.IntN(n) == 0 }

func pick[T any](o *operator, all ...T) T { return all[o.random.IntN(len(all))] }

func (o *operator) note(format string, args ...any) {
	o.steps = append(o.steps, fmt.Sprintf(format, args...))
}

// doSome draws up to most actions.
func (o *operator) doSome(most int, actions []func(*operator)) {
	for range o.random.IntN(most + 1) {
		pick(o, actions...)(o)
	}
}

func (o *operator) nextElement() string {
	o.writes++
	return fmt.Sprint(o.writes)
}

// start starts KataKV, answers its question, checks what it serves, and starts Redis with the same data.
func (o *operator) start() {
	would := o.reference.loads(o.config)
	// The one intended difference: an RDB file that is put beside an AOF is a restore.
	restored := would
	if o.newRDB {
		restored = o.reference.read(filepath.Join(o.dir, o.dbFilename))
	}
	o.note("start with %+v and choice %q: Redis would serve %q, KataKV has %q", o.config, o.choice, would, o.own)
	hasOnlyRDB := !exists(o.dir, dataDir) && !exists(o.dir, aofDir)
	o.katakv = tryKatakv(o.t, o.config, o.choice)
	if hasOnlyRDB {
		o.katakv.mustServe().want(o.reference.read(filepath.Join(o.dir, o.dbFilename)))
	}
	switch {
	case o.follows && o.katakv.conn != nil && o.katakv.data() == o.advice.want:
	case o.follows && !o.advice.doubtful:
		o.t.Fatalf("the advice has not led to %q:\n%s", o.advice.want, o.katakv.log())
	case o.katakv.conn == nil:
		o.answer(would, restored)
	default:
		o.checkServed(would, restored)
	}
	served := o.katakv.data()
	o.note("  serves %q", served)
	o.checkAdvice(served, would)
	o.own, o.filesCameLater, o.newRDB, o.disturbed = served, false, false, false

	twin := o.config
	twin.dir, twin.port = o.twin, o.twinPort
	harness.AcceptOutdatedFiles(o.t, o.twin) // it gets copies of KataKV's files
	o.redis = startRedis(o.t, twin)
	if o.redis.data() != served {
		o.redis.do("DEL", listKey)
		for element := range strings.FieldsSeq(string(served)) {
			o.redis.write(element)
		}
	}
}

// answer takes one of the choices of a start that has asked.
func (o *operator) answer(would, restored dataSet) {
	if !o.disturbed {
		o.t.Fatalf("the start asks, although nothing was changed:\n%s", o.katakv.log())
	}
	if strings.Contains(o.katakv.log(), ": "+o.dbFilename+" of ") { // the question may also be about a touched file
		restored = o.reference.read(filepath.Join(o.dir, o.dbFilename))
	}
	verb := pick(o, "keep", "replace")
	o.choice, o.follows = o.katakv.offered(verb), false
	o.note("  asks, and gets %s", o.choice)
	o.katakv = startKatakv(o.t, o.config, o.choice)
	if verb == "keep" {
		o.katakv.want(o.own)
	} else if o.katakv.data() != restored {
		o.katakv.want(would)
	}
}

// checkServed checks a start that has asked nothing.
func (o *operator) checkServed(would, restored dataSet) {
	served, log := o.katakv.data(), o.katakv.log()
	switch {
	case served != would && served != restored && served != o.own:
		o.t.Fatalf("serves %q:\n%s", served, log)
	case served != o.own && o.own != "" && !o.filesCameLater:
		o.t.Fatalf("files that nobody has touched have replaced the data:\n%s", log)
	case served != would && served != restored && o.isRestore(restored):
		o.t.Fatalf("%q was put there since the stop, but the start neither loads it nor asks:\n%s", restored, log)
	case o.follows:
		o.awaitLog("matches nothing")
	}
}

// isRestore reports whether files with some data can only have been put there in order to be loaded.
func (o *operator) isRestore(data dataSet) bool {
	sameFiles := o.stopped.dir == o.dir && o.stopped.dbFilename == o.dbFilename && o.stopped.appendOnly == o.appendOnly
	declined := strings.Contains(o.katakv.log(), "keeping KataKV's data") // by a choice that was left in place
	return sameFiles && o.filesCameLater && !declined && data != "" && !slices.Contains(o.left, data)
}

// noteLeftFiles records what a stop has left in Redis's files.
func (o *operator) noteLeftFiles() {
	log := o.katakv.log()
	if strings.Contains(log, "restoring Redis's files") || strings.Contains(log, "rdb=true") {
		o.left = nil
	}
	for _, name := range []string{o.dbFilename, aofDir} {
		o.left = append(o.left, o.reference.read(filepath.Join(o.dir, name)))
	}
	o.stopped = o.config
}

// awaitLog waits for words, because the log is written in the background.
func (o *operator) awaitLog(words string) {
	harness.Eventually(o.t, func() error {
		if !strings.Contains(o.katakv.log(), words) {
			return fmt.Errorf("the log lacks %q:\n%s", words, o.katakv.log())
		}
		return nil
	})
}

// checkAdvice requires advice unless KataKV serves what Redis would, and may remember it for later.
func (o *operator) checkAdvice(served, would dataSet) {
	if o.follows {
		o.advice, o.follows = nil, false
	}
	if o.advice != nil && strings.Contains(o.katakv.log(), "restoring Redis's files") {
		o.advice.doubtful = true
	}
	if o.chance(2) {
		o.choice = ""
	}
	if served == would {
		return
	}
	choice := o.katakv.advice()
	if choice == "" {
		o.t.Fatalf("the log has no advice that leads to %q:\n%s", would, o.katakv.log())
	}
	if o.advice == nil || o.advice.doubtful {
		o.advice = &advice{choice: choice, want: would}
		o.note("  advises %s for %q", choice, would)
	}
}

// stop stops both servers in the same way, and compares their volumes.
func (o *operator) stop() {
	how := pick(o, kill, kill, terminate, terminate, terminate, shutdownSave, shutdownNoSave, shutdownNoSave)
	o.own, o.cleanStop = o.katakv.data(), how != kill
	o.note("stop by %s with %q", how, o.own)
	o.katakv.stop(how)
	o.redis.stop(how)
	o.noteLeftFiles()
	if how == kill && o.appendOnly { // as documented, KataKV's AOF is only as new as its last snapshot
		shell(o.t, o.twin, `rm -rf "$1"; [ ! -e "$2/$1" ] || cp -r "$2/$1" .`, aofDir, o.dir)
	}
	if o.advice != nil {
		o.advice.laterKept += strings.Count(o.katakv.log(), "kept for a while")
		o.advice.doubtful = o.advice.doubtful || o.advice.laterKept > redisfiles.MaxExpendable
	}
	for _, path := range filesIn(o.twin) {
		data := o.reference.read(path)
		if data != "" && data != o.own && !o.reference.holds(o.dir, data) {
			o.t.Fatalf("Redis still has %q in %s, but no file of KataKV has:\n%s", data, filepath.Base(path), o.katakv.log())
		}
	}
}
