package kv_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/subkeycache"
)

var (
	// mixedDatabases are two, so that a flush removes only some writes of an entry.
	mixedDatabases = []uint8{3, 8}
	mixedKeys      = []string{"a", "b", "set", "sorted", "temporary", "committed"}
)

// mixer draws operations that remove, replace and roll back the writes of their entry.
type mixer struct {
	rng *rand.Rand
	// prepared is the participant that waits for its commit, or nil.
	prepared *txn.Participant
	attempts uint64
}

// members returns a command that adds enough members for a collection to be deleted as a range.
func (m *mixer) members(name, key string) []string {
	line := []string{name, key}
	first := m.rng.IntN(200)
	for i := range layout.ManySubkeys + 30 + m.rng.IntN(200) {
		if name == "zadd" {
			line = append(line, fmt.Sprint(first+i))
		}
		line = append(line, fmt.Sprint("member", first+i))
	}
	return line
}

// commands draws a few commands that belong together.
func (m *mixer) commands() [][]string {
	key, n := mixedKeys[m.rng.IntN(2)], fmt.Sprint(m.rng.IntN(200))
	switch m.rng.IntN(12) {
	case 0, 1:
		return [][]string{{"flushdb"}}
	case 2, 3:
		return [][]string{m.members("sadd", "temporary"), {"scard", "temporary"}, {"del", "temporary"}}
	case 4:
		return [][]string{m.members("sadd", "set")}
	case 5:
		return [][]string{m.members("zadd", "sorted")}
	case 6:
		return [][]string{{"zremrangebyrank", "sorted", "5", n}, {"zadd", "sorted", n, "member" + n}, {"zrange", "sorted", "0", "9"}}
	case 7:
		return [][]string{{"srem", "set", "member" + n}, {"sadd", "set", "member" + n, n}, {"scard", "set"}}
	case 8:
		return [][]string{{"del", mixedKeys[m.rng.IntN(4)]}}
	case 9:
		return [][]string{{"set", key, strings.Repeat(n, 1000)}, {"append", key, n}, {"append", key, n}}
	}
	return [][]string{{"append", key, n}, {"get", key}}
}

// script draws one. Some fail at their end, and are rolled back.
func (m *mixer) script() command.Operation {
	var body strings.Builder
	for range 1 + m.rng.IntN(3) {
		for _, line := range m.commands() {
			fmt.Fprintf(&body, "last = redis.call('%s') ", strings.Join(line, "','"))
		}
	}
	end := []string{"return last", "return last", "error('stop')"}[m.rng.IntN(3)]
	return do("eval", "local last "+body.String()+end, "0")
}

// batch draws commands and scripts for a database.
func (m *mixer) batch(database uint8) (ops []command.Operation) {
	for range 1 + m.rng.IntN(4) {
		if m.rng.IntN(2) == 0 {
			ops = append(ops, in(database, m.script()))
			continue
		}
		for _, line := range m.commands() {
			ops = append(ops, in(database, do(line[0], line[1:]...)))
		}
	}
	return ops
}

// operations draws the next operations of an entry.
func (m *mixer) operations() []command.Operation {
	database := mixedDatabases[m.rng.IntN(2)]
	if p := m.prepared; p != nil && m.rng.IntN(2) == 0 {
		m.prepared = nil
		return []command.Operation{txn.StepOf(p.Transaction, p.Slot, txn.StepCommit), txn.StepOf(p.Transaction, p.Slot, txn.StepForget)}
	}
	switch m.rng.IntN(8) {
	case 0, 1:
		if m.prepared == nil {
			return []command.Operation{m.participant(database)}
		}
	case 2:
		return []command.Operation{transaction(database, nil, m.batch(database)...)}
	case 3, 4: // the last reply is too large, which rolls back the transaction
		ops := append(m.batch(database), in(database, words("sadd set m")), in(database, words("srandmember set -100000000")))
		return []command.Operation{transaction(database, nil, ops...)}
	}
	return m.batch(database)
}

// participant draws one that sets the key "committed" to its number. It is the only writer of that key.
func (m *mixer) participant(database uint8) command.Operation {
	m.attempts++
	members := m.members("sadd", "set")
	commands := []command.Operation{in(database, do(members[0], members[1:]...))}
	if m.rng.IntN(3) == 0 { // a fragment of FLUSHDB, which may lack the slot of the database
		last := []slot.Range{slot.All, {}}[m.rng.IntN(2)]
		commands = append(commands, in(database, keyspace.FlushRange(last, false)))
	}
	m.prepared = shardParticipant(attempt(m.attempts), append(commands, in(database, set("committed", fmt.Sprint(m.attempts))))...)
	m.prepared.Writers = 2
	return m.prepared.Operation()
}

// contents shows the values of all keys that a mixer writes.
func (l *leader) contents() (all []string) {
	for _, database := range mixedDatabases {
		for _, line := range []string{"get a", "get b", "smembers set", "zrange sorted 0 -1 withscores", "exists temporary", "get committed"} {
			all = append(all, fmt.Sprintf("%d %s: %s", database, line, quoted(sortedText(read(l.machine, l.engine, in(database, words(line)))))))
		}
	}
	return all
}

// Operations that share an entry must have the same replies and results as with an entry each.
func TestMixedEntries(t *testing.T) {
	for seed := range uint64(8) {
		feed := seed%2 == 0
		t.Run(fmt.Sprintf("seed=%d,feed=%v", seed, feed), func(t *testing.T) { mixEntries(t, seed, feed) })
	}
}

func mixEntries(t *testing.T, seed uint64, feed bool) {
	m := &mixer{rng: rand.New(rand.NewPCG(seed, 11))}
	shared, single := newLeader(t), newLeader(t)
	if feed {
		shared.apply(t, history.ControlEntry(every(), 1, 1))
		shared.next++
	}
	limits := limit(1<<60, placement.NoEviction, mixedDatabases...)
	shared.evaluator.Settings().Journals = feed
	shared.evaluator.Attach(kv.Host{Subkeys: subkeycache.NewPool(1 << 20)})
	shared.evaluator.Limits().Set(limits)
	shared.measure(t)
	changes := &mirror{t: t, next: shared.next, keys: map[modelKey]cdc.KeyChange{}}
	for entry := range 100 {
		shared.evaluator.Begin(shared.next, layout.Stamp{Clock: noon, Time: noon})
		for range 2 + m.rng.IntN(6) {
			for _, op := range m.operations() {
				result, err := shared.evaluator.Execute([]command.Operation{op}, kv.Options{})
				replies := result.Replies
				if got, want := texts(replies), single.run(t, noon, op); err != nil || got != want {
					t.Fatalf("entry %d, %.200q: got %.200s, %v; want %.200s", entry, op.Args, got, err, want)
				}
			}
		}
		data, err := shared.evaluator.Entry()
		if err != nil {
			t.Fatal(err)
		}
		if data != nil {
			shared.evaluator.Proposed(data)
			shared.next++
			shared.apply(t, data)
		}
		if got, want := shared.contents(), single.contents(); !reflect.DeepEqual(got, want) {
			t.Fatalf("entry %d:\ngot  %q\nwant %q", entry, got, want)
		}
		checkSubkeys(t, shared.engine)
		shared.measure(t)
		if got, _ := shared.evaluator.Limits().Sizes(); !reflect.DeepEqual(got, shared.counted(t, limits)) {
			t.Fatalf("entry %d: got the sizes %v, want %v", entry, got, shared.counted(t, limits))
		}
		if feed && m.prepared == nil { // its locks refuse reads
			changes.read(shared.machine, shared.engine, cdc.Query{MaxBytes: 1 << 20, Database: cdc.AllDatabases, Values: true})
			changes.check(shared.machine, shared.engine, mixedKeys)
			changes.checkTransactions()
		}
	}
}

// checkTransactions checks that the feed attributes the writes of a mixer's participants to them, and no others.
func (m *mirror) checkTransactions() {
	m.t.Helper()
	for key, c := range m.keys {
		wrong := c.CrossShard.Shards > 0 && key.key != "set"
		if key.key == "committed" {
			wrong = fmt.Sprint(c.CrossShard.ID.Number) != string(c.Value)
		}
		if wrong {
			m.t.Fatalf("%v with the value %.20q is attributed to %v", key, c.Value, c.CrossShard)
		}
	}
}
