package json_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/json"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// meteredStore counts the subkeys that are read, and the work that is reported.
type meteredStore struct {
	*collectiontest.Store
	reads, work int
}

func (s *meteredStore) Subkey(name []byte) ([]byte, bool) { s.reads++; return s.Store.Subkey(name) }
func (s *meteredStore) MayRead(int) bool                  { s.work++; return true }

// oneKey is a shard with a single document.
type oneKey struct {
	command.Tx
	store meteredStore
}

func (*oneKey) Find([]byte) command.KeyInfo                        { return command.KeyInfo{Type: json.ID} }
func (k *oneKey) Collection([]byte, command.Type) collection.Store { return &k.store }
func (*oneKey) MaxValueBytes() int                                 { return katakv.DefaultMaxValueBytes }
func (*oneKey) Event(keyevent.Classes, string, []byte)             {}

func newKey(t testing.TB, text string) *oneKey {
	k := &oneKey{store: meteredStore{Store: collectiontest.New()}}
	k.run(t, parse("set $ "+text))
	return k
}

// parse parses a command without its prefix and key.
func parse(line string) command.Operation {
	name, args, _ := strings.Cut(line, " ")
	return command.New("json."+name, commandtest.List(strings.Fields("k "+args)...)...)
}

func (k *oneKey) run(t testing.TB, op command.Operation) {
	k.store.reads, k.store.work, k.store.Bytes = 0, 0, 0
	if reply := op.Spec.Exec(k, op.Args); reply.Err != nil || op.Writes() && k.store.Bytes == 0 {
		t.Fatalf("%.50q: got %s, and no change", op.Args, commandtest.Show(&reply))
	}
}

// list returns n comma-separated copies of an entry, with # replaced by their numbers.
func list(n int, entry string) string {
	entries := make([]string, n)
	for i := range entries {
		entries[i] = strings.ReplaceAll(entry, "#", fmt.Sprint(i))
	}
	return strings.Join(entries, ",")
}

const record = `{"id":#,"name":"user#","tags":["a","b"],"n":0}`

func TestSmallChangesAreSmallWrites(t *testing.T) {
	const maxReads, maxBytes = 12, 16_000
	inner := "$" + strings.Repeat("[0]", 120)
	for name, shape := range map[string]struct{ text, changes string }{
		"flat array": {
			"[" + list(150_000, "#") + "]",
			"numincrby $[#] 1; set $[#] 123456789; del $[#]; arrappend $ #; arrinsert $ 0 #; arrpop $ #; arrtrim $ 0 -2",
		},
		"flat object": {
			"{" + list(50_000, `"member#":#`) + "}",
			`numincrby $.member# 1; set $.new# 1; merge $ {"more#":1}; del $.member#; merge $ {"new#":null}`,
		},
		"records":      {"[" + list(20_000, record) + "]", `numincrby $[#].n 1; merge $[#] {"x":1}; arrappend $[#].tags 1; del $[#].id`},
		"deep nesting": {nested(121, list(150_000, "#")), "numincrby " + inner + "[#] 1; arrinsert " + inner + " 0 #"},
		"large string": {`{"s":"` + strings.Repeat(`line\n`, 200_000) + `","n":0}`, `numincrby $.n 1; strappend $.s "##########"; strlen $.s`},
	} {
		k := newKey(t, shape.text)
		for change := range strings.SplitSeq(shape.changes, "; ") {
			reads, bytes := 0, 0
			for i := range 400 {
				k.run(t, parse(strings.ReplaceAll(change, "#", fmt.Sprint(47*i))))
				reads, bytes = max(reads, k.store.reads), max(bytes, k.store.Bytes)
			}
			if t.Logf("%s, %.25s: up to %d subkeys read, %d bytes written", name, change, reads, bytes); reads > maxReads || bytes > maxBytes {
				t.Errorf("want at most %d subkeys and %d bytes", maxReads, maxBytes)
			}
		}
	}
}

// bulkJobs returns documents with n entries, and commands that touch them all.
func bulkJobs(n int) [][2]string {
	numbers, members, records := "["+list(n, "#")+"]", "{"+list(n, `"m#":#`)+"}", "["+list(n, record)+"]"
	return [][2]string{
		{numbers, "numincrby $[*] 1"},
		{numbers, "del $[::2]"},
		{numbers, "arrindex $ -1"},
		{"[]", "arrinsert $ 0 " + strings.Repeat("1 ", n)},
		{members, "del $[?(@>0)]"},
		{"{}", "merge $ " + members},
		{"{}", "set $ " + records},
		{records, "get $..name"},
		{records, "set $[?(@.name=~'7$'||@.id>$[9].id)].n 1"},
	}
}

func TestWorkIsProportionalToTheJob(t *testing.T) {
	work := func(job [2]string) int {
		k := newKey(t, job[0])
		k.run(t, parse(job[1]))
		return k.store.work
	}
	large := bulkJobs(50_000)
	for i, job := range bulkJobs(5000) {
		if a, b := work(job), work(large[i]); b > 15*a {
			t.Errorf("%.30s: ten times the entries take %d units of work instead of %d", job[1], b, a)
		}
	}
}

func BenchmarkCommands(b *testing.B) {
	small := "[" + list(20, record) + "]"
	for _, job := range append([][2]string{
		{small, "set $ " + small},
		{small, "get $"},
		{small, "numincrby $[9].n 1"},
		{"[" + list(20_000, record) + "]", "numincrby $[9999].n 1"},
	}, bulkJobs(100_000)...) {
		b.Run(fmt.Sprintf("%.20s", job[1]), func(b *testing.B) {
			k, op := newKey(b, job[0]), parse(job[1])
			initial := k.store.Store
			b.ReportAllocs()
			for b.Loop() {
				k.store.Store = initial.Clone()
				k.run(b, op)
			}
			b.ReportMetric(float64(k.store.work), "work/op")
		})
	}
}
