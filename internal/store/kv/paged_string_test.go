package kv_test

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
	"github.com/katakv/katakv/internal/testbed/require"
)

// stringModel changes one string, and knows its value.
type stringModel struct {
	rng   *rand.Rand
	value []byte
}

// length returns a number near a boundary of pages or chunks, or any other.
func (m *stringModel) length() int {
	unit := []int{1, layout.PageBytes, layout.ChunkBytes}[m.rng.IntN(3)]
	return max(m.rng.IntN(5)*unit+m.rng.IntN(5)-2, 0) + m.rng.IntN(2)*m.rng.IntN(3000)
}

// data returns some bytes with runs of zeros.
func (m *stringModel) data() (data []byte) {
	for range 1 + m.rng.IntN(3) {
		data = append(data, bytes.Repeat([]byte{byte(m.rng.IntN(3))}, 1+m.length())...)
	}
	return data
}

// next returns a command on the key k, and its reply.
func (m *stringModel) next() (command.Operation, string) {
	at, data := m.length(), m.data()
	switch m.rng.IntN(12) {
	case 0:
		m.value = data
		return do("set", "k", string(data), "ex", "1000"), "OK"
	case 1:
		existed := min(len(m.value), 1)
		m.value = nil
		return do("del", "k"), strconv.Itoa(existed)
	case 2:
		return do("expire", "k", "1000"), strconv.Itoa(min(len(m.value), 1))
	case 3, 4, 5:
		to := at + m.length()
		return do("getrange", "k", strconv.Itoa(at), strconv.Itoa(to)),
			quoted(m.value[min(at, len(m.value)):min(to+1, len(m.value))])
	case 6:
		at = len(m.value)
	case 7, 8, 9:
		data = data[:1]
	}
	m.value = append(m.value, make([]byte, max(at+len(data)-len(m.value), 0))...)
	copy(m.value[at:], data)
	return do("setrange", "k", strconv.Itoa(at), string(data)), strconv.Itoa(len(m.value))
}

// A string has the same value in every form, while entries are unapplied, on a standby, and in a backup.
func TestStringsInAllForms(t *testing.T) {
	m, l, standby := stringModel{rng: rand.New(rand.NewPCG(require.Seed(t), 0))}, newLeader(t), newLeader(t)
	l.evaluator.Settings().FeatureLevel = layout.LevelPagedStrings - 1
	var unapplied [][]byte
	for round := range 1500 {
		if round == 100 {
			l.evaluator.Settings().FeatureLevel = katakv.MaxFeatureLevel
		}
		l.evaluator.Settings().Journals = round%300 > 250
		var ops []command.Operation
		var want strings.Builder
		for range 1 + m.rng.IntN(3) {
			op, reply := m.next()
			ops = append(ops, op)
			want.WriteString(reply + "; ")
		}
		index := l.next
		data, got := l.propose(t, noon, ops...)
		if got != want.String() {
			t.Fatalf("round %d: got %s, want %s", round, got, want.String())
		}
		if data == nil {
			continue
		}
		if level := katakv.FeatureLevel(data[1]); level > l.evaluator.Settings().FeatureLevel {
			t.Fatalf("round %d: an entry of level %d", round, level)
		}
		patches, err := logical.Patches(index, data)
		if err != nil {
			t.Fatal(err)
		}
		applyPatches(t, standby, patches, true)
		unapplied = append(unapplied, data)
		if m.rng.IntN(3) > 0 {
			continue
		}
		for _, data := range unapplied {
			l.apply(t, data)
		}
		unapplied = nil
		wantString(t, l, m.value)
		wantString(t, standby, m.value)
	}
}

// wantString checks the applied value of the key k, which is absent if the value is empty.
func wantString(t *testing.T, l *leader, value []byte) {
	t.Helper()
	checkSubkeys(t, l.engine)
	if got := read(l.machine, l.engine, get("k")).Bulk; !bytes.Equal(got, value) {
		t.Fatalf("GET: got %s, want %s", quoted(got), quoted(value))
	}
	var exported []byte
	_, err := logical.NewExport(l.engine, l.machine.Meta()).Next(func(e *logical.Exported) bool {
		exported = bytes.Clone(e.Value)
		return true
	})
	if err != nil || !bytes.Equal(exported, value) {
		t.Fatalf("export: got %s and error %v, want %s", quoted(exported), err, quoted(value))
	}
}

// The change feed has the dump of a short string, also if that has left its record before the feed was turned on.
func TestFeedDumpsStringsThatWerePaged(t *testing.T) {
	value := strings.Repeat("x", 5000) + "y"
	for form, setup := range map[string][]command.Operation{
		"paged":   {do("set", "k", value[:5000], "ex", "900"), do("append", "k", "y")},
		"renewed": {do("set", "k", value, "ex", "800"), do("expire", "k", "900")},
	} {
		for _, change := range []command.Operation{
			do("expire", "k", "1000"), do("persist", "k"), do("getex", "k", "ex", "1000"), do("setrange", "k", "0", "x"),
			do("rename", "k", "{k}2"), do("renamenx", "k", "{k}2"), do("rename", "k", "other"), do("copy", "k", "{k}2"),
		} {
			l := newLeader(t)
			l.evaluator.Settings().FeatureLevel = katakv.MaxFeatureLevel
			data, _ := l.propose(t, noon, setup...)
			l.apply(t, data)
			l.evaluator.Settings().Journals = true
			index := l.next
			data, _ = l.propose(t, noon, change)
			var dump []byte
			hasTTL := false
			err := logical.Changes(index, data, &cdc.Query{Dumps: true}, func(c *cdc.KeyChange) {
				if c.Effect == cdc.KeySet {
					dump, hasTTL = bytes.Clone(c.Dump), c.ExpireAt != 0
				}
			})
			wantTTL := change.Spec.Name != "persist"
			if err != nil || !bytes.Equal(dump, keyspace.DumpString([]byte(value))) || hasTTL != wantTTL {
				t.Errorf("%s, %s: got a dump of %d bytes, a TTL: %v, error %v", form, change.Args, len(dump), hasTTL, err)
			}
			l.apply(t, data)
			checkSubkeys(t, l.engine)
		}
	}
}
