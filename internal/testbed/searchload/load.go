package searchload

import (
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// Load is the state that all clients share. Its methods Write, Search, Read, Redefine and Flush are actions.
type Load struct {
	// Keys is the approximate number of keys in use.
	Keys int
	// WrongClocks means that a node may have a wrong clock, so that keys may expire at any time.
	WrongClocks bool

	History simcheck.Searches
	// Acknowledged counts the writes, and Searched the searches, that have succeeded.
	Acknowledged, Searched int

	version, addedFields int
	// retired are the keys with a write of unknown outcome. They are still checked, but not written again: such a
	// write would excuse a later fault.
	retired map[string]bool
	// expiring is the last key that got a TTL.
	expiring string
}

// index is one of the two indexes. Both cover the same keys.
type index struct {
	name string
	json bool
}

var indexes = []index{{"hashes", false}, {"json", true}}

func pick[T any](c *workload.Client, values ...T) T { return values[c.Rand.IntN(len(values))] }

// words formats a command whose arguments contain no spaces.
func words(format string, args ...any) workload.Command {
	return strings.Fields(fmt.Sprintf(format, args...))
}

// path returns what precedes the name of a field.
func (ix index) path() string {
	if ix.json {
		return "$.fields."
	}
	return ""
}

func (ix index) create(c *workload.Client, done func()) {
	on := "HASH"
	if ix.json {
		on = "JSON"
	}
	command := words(`ft.create %s ON %s PREFIX 1 doc: SCHEMA %[3]sversion AS version NUMERIC SORTABLE
		%[3]stag AS tag TAG %[3]stext AS text TEXT
		%[3]svector AS vector VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2`, ix.name, on, ix.path())
	send(c, workload.NoRetry(command), func(workload.Result, bool) { done() }, "already exists")
}

// Redefine adds a field to an index and searches by it, or drops an index. The next search creates it again.
func (l *Load) Redefine(c *workload.Client, done func()) {
	const unknown = "unknown index name"
	ix := pick(c, indexes...)
	if c.Rand.IntN(3) == 0 {
		send(c, workload.NoRetry(words("ft.dropindex %s", ix.name)), func(workload.Result, bool) { done() }, unknown)
		return
	}
	l.addedFields++
	field := fmt.Sprint("added", l.addedFields)
	command := words("ft.alter %s SCHEMA ADD %sversion AS %s NUMERIC", ix.name, ix.path(), field)
	send(c, workload.NoRetry(command), func(_ workload.Result, ok bool) {
		if !ok {
			done()
			return
		}
		l.search(c, ix, l.rangeOf(c, field), everything, func(bool) { done() })
	}, unknown)
}

// FinalReads returns groups of reads that must all succeed, one group after the other, once writes and faults have
// ended. Searches surround the reads of all keys, so the history shows any difference between indexes and data.
func (l *Load) FinalReads() [][]workload.FinalRead {
	var searches, reads []workload.FinalRead
	for _, ix := range indexes {
		for _, q := range []query{all, tagged(tags[0]), tagged(tags[1]), tagged(tags[2])} {
			search := func(c *workload.Client, done func(bool)) { l.search(c, ix, q, everything, done) }
			searches = append(searches, search)
		}
	}
	for _, key := range l.History.Keys() {
		reads = append(reads, func(c *workload.Client, done func(bool)) { l.read(c, key, false, done) })
	}
	return [][]workload.FinalRead{searches, reads, searches}
}

// send sends a request, and tells done whether it has succeeded. An error reply is a violation unless it contains one
// of the expected texts, which are in lower case.
func send(c *workload.Client, request workload.Request, done func(r workload.Result, ok bool), expected ...string) {
	c.Send(request, func(r workload.Result) {
		c.Logf("c%d since %v: %.60q: outcome %v, %v", c.Number, r.Call, request.Commands, r.Outcome, r.Reply)
		for _, reply := range append([]check.Reply{r.Reply}, r.Reply.Array...) {
			contains := func(text string) bool { return strings.Contains(strings.ToLower(reply.Error), text) }
			if reply.Kind == check.ReplyError && !slices.ContainsFunc(expected, contains) {
				c.Fail(fmt.Errorf("%.60q: %s", request.Commands, reply.Error))
			}
		}
		done(r, r.Applied() && r.Reply.Kind != check.ReplyError)
	})
}
