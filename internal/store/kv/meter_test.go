package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

// withLargeValues returns a leader with values of each type that take about 1 MB: 5,000 elements of 200 bytes. The keys
// few and zfew have the first 700 members, so many that an intersection scans the large set.
func withLargeValues(t *testing.T) *leader {
	t.Helper()
	l := newLeader(t)
	var ops []command.Operation
	for i := range 5000 {
		n, e := fmt.Sprint(i), fmt.Sprintf("%0200d", i)
		ops = append(ops, do("sadd", "s", e), do("zadd", "z", n, e), do("rpush", "l", e), do("hset", "h", n, e),
			do("xadd", "x", n+"-1", "f", e), do("geoadd", "g", fmt.Sprint(float64(i)/1000), "0", e))
		if i < 700 {
			ops = append(ops, do("sadd", "few", e), do("zadd", "zfew", n, e))
		}
	}
	l.executeAll(t, append(ops, set("bits", strings.Repeat("\x01", 1<<20)), words("xgroup create x g 0"),
		words("xreadgroup group g c streams x >"))...)
	return l
}

func TestOnlyHeldMemoryIsLimited(t *testing.T) {
	l := withLargeValues(t)
	l.machine.Memory.HeldBytes = 512 << 10
	last := fmt.Sprintf("%0200d", 4999)
	for line, want := range map[string]int{ // the integer, or the number of elements
		"sinter s few": 700, "sdiff few s": 0, "sintercard 2 s few": 700, "sintercard 2 s s limit 9999": 5000,
		"sinterstore out s few": 700, "sunion few few few few few": 700, "srandmember s 100": 100,
		"zinter 2 z zfew": 700, "zdiff 2 zfew s": 0, "zintercard 2 z zfew": 700, "zinterstore out 2 z few": 700,
		"zrandmember z 100": 100, "hrandfield h -100": 100, "hkeys h": 5000,
		"lpos l " + last: 4999, "linsert l before absent e": -1, "lrem l 0 absent": 0,
		"geosearch g fromlonlat 0 0 byradius 9999 km count 3": 3,
		"xpending x g idle 999999 - + 10":                     0, "xreadgroup group g c count 500 streams x 0": 2,
		"bitcount bits": 1 << 20, "bitop or out" + strings.Repeat(" bits", 70): 1 << 20,
	} {
		_, replies := evaluate(t, l.evaluator, l.next, noon, words(line))
		if r := replies[0]; r.Err != nil || int(r.Int)+len(r.Array) != want {
			t.Errorf("%.50s: got %.200s, want %d", line, text(r), want)
		}
	}
	for _, line := range []string{
		"smembers s", "sunion s few", "sdiffstore out s few", "srandmember few -100000", "spop s 4000", "hgetall h",
		"hmget h" + strings.Repeat(" 1", 5000), "zrange z 0 -1", "zrangebyscore z 0 inf", "zunion 2 z zfew",
		"zrangestore out z 0 -1", "zrandmember zfew -100000", "zpopmin z 4000", "lrange l 0 -1", "lpop l 4000",
		"sort l", "sort few" + strings.Repeat(" get #", 50), "geosearch g fromlonlat 0 0 byradius 9999 km",
		"xrange x - +", "xread streams x 0", "xpending x g - + 9999", "xreadgroup group g c streams x 0",
		"xinfo stream x full count 0", "dump x", "dump h", "copy l {l}copy", "get bits",
	} {
		data, replies := evaluate(t, l.evaluator, l.next, noon, words(line))
		if got := text(replies[0]); data != nil || !strings.Contains(got, "give the node more memory") {
			t.Errorf("%.50s: got %.200s and an entry of %d bytes, want a refusal", line, got, len(data))
		}
	}
}

// Of the earlier commands of a transaction, only the replies count.
func TestHeldMemoryOfTransaction(t *testing.T) {
	l := withLargeValues(t)
	l.machine.Memory.HeldBytes = 512 << 10
	for line, refused := range map[string]bool{"sintercard 2 few few": false, "smembers few": true} {
		op := words(line)
		_, replies := evaluate(t, l.evaluator, l.next, noon, transaction(0, nil, op, op, op, op))
		if (replies[0].Err != nil) != refused {
			t.Errorf("%s: got %.200s", line, text(replies[0]))
		}
	}
}

func TestCommittedParticipantIgnoresNodeMemory(t *testing.T) {
	p := newPlace(t)
	p.do(do("sadd", "a", "x", "y"))
	p.prepare(participantOf(attempt(1), "a", do("sunionstore", "{a}copy", "a")))
	p.m.Memory.HeldBytes = 1
	p.step(attempt(1), "a", txn.StepCommit)
	p.want("the copy", "2", do("scard", "{a}copy"))
}

func TestReadsAreNotLimited(t *testing.T) {
	l := withLargeValues(t)
	for _, line := range []string{
		"sintercard 71 few" + strings.Repeat(" s", 70), "bitop or out" + strings.Repeat(" bits", 70),
	} {
		if _, replies := evaluate(t, l.evaluator, l.next, noon, words(line)); replies[0].Err != nil {
			t.Errorf("%.20s: got %s", line, text(replies[0]))
		}
	}
}

// fullSpool is a [kv.Spooler] without space.
type fullSpool struct{}

func (fullSpool) Begin(command.Encoding)                     {}
func (fullSpool) Add(command.ReplyKind, command.Reply) bool  { return false }
func (fullSpool) Finish(command.Reply) (command.Reply, bool) { return command.Reply{}, false }

func TestFullSpoolLeavesRepliesInMemory(t *testing.T) {
	l, op := withLargeValues(t), words("smembers s")
	op.Encoding = command.RESP2
	answers := kv.NewAnswers(l.engine)
	if got := answers.ReadSpooled(l.machine, &op, fullSpool{}); len(got.Array) != 5000 {
		t.Errorf("got %.100s", text(got))
	}
	l.machine.Memory.HeldBytes = 512 << 10
	answers.From(l.engine)
	if got := answers.ReadSpooled(l.machine, &op, fullSpool{}); got.Err != command.ErrSpoolFull {
		t.Errorf("with little memory: got %.100s", text(got))
	}
}

func TestShareLimitsOnlyWhatOlderReleasesRefuse(t *testing.T) {
	l := withLargeValues(t)
	l.machine.Memory.ShareBytes = 512 << 10
	for inputs, refused := range map[int]bool{2: false, 70: true} {
		if got := read(l.machine, l.engine, words("zunion "+fmt.Sprint(inputs)+strings.Repeat(" z", inputs))); (got.Err != nil) != refused {
			t.Errorf("%d inputs: got %.100s", inputs, text(got))
		}
	}
}

// The arguments of these commands do not show how much memory they need.
func TestTotalLimitsWrites(t *testing.T) {
	l := withLargeValues(t)
	var pairs, keys string
	for i := range 2000 {
		pairs, keys = pairs+fmt.Sprintf(" k%d v", i), keys+fmt.Sprintf(" k%d", i)
	}
	l.executeAll(t, words("msetex 2000"+pairs+" ex 100"))
	for _, line := range []string{
		"zunionstore out 1 z", "sunionstore out s", "sort l alpha store out", "msetex 2000" + pairs + " ex 200",
		"del" + keys,
	} {
		for total, isRefused := range map[int]bool{512 << 10: true, 16 << 20: false} {
			l.machine.Memory.TotalBytes = total
			data, replies := evaluate(t, l.evaluator, l.next, noon, words(line))
			got := text(replies[0])
			if strings.Contains(got, "give the node more memory") != isRefused || isRefused && data != nil {
				t.Errorf("%.30s in %d bytes: got %.200s, and an entry of %d bytes", line, total, got, len(data))
			}
		}
	}
}
