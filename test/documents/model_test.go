package documents

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestSameAsModel sends random commands, and compares each reply and the whole document after it with the model. The
// commands are sent alone, in transactions and in scripts, on one shard and across shards.
func TestSameAsModel(t *testing.T) {
	c := harness.Borrow(t)
	for _, seed := range require.Seeds(t, 1) {
		for _, scale := range []struct{ size, documents int }{{200, 25}, {5000, 15}, {30_000, 8}, {300_000, 1}} {
			for protocol := 2; protocol <= 3; protocol++ {
				t.Run(fmt.Sprintf("seed %d, %d bytes, RESP%d", seed, scale.size, protocol), func(t *testing.T) {
					options := client.Options{Protocol: protocol, Timeout: harness.Patience}
					m := &comparison{
						session:   session{t, harness.DialWith(t, c.Nodes[0].Plain, options)},
						generator: generator{rand.New(rand.NewPCG(seed, uint64(scale.size+protocol)))},
						size:      scale.size, resp3: protocol == 3,
					}
					for range scale.documents * harness.Sized(1, 10) {
						m.editDocument()
					}
				})
			}
		}
	}
	harness.SameChecksums(t, c)
}

// comparison holds the model of the key a. The key b is in another shard.
type comparison struct {
	session
	generator
	size  int
	resp3 bool
	root  *node
}

func (m *comparison) editDocument() {
	const commands = 40
	for m.root = m.drawValue(m.size); len(m.root.String()) < m.size/2; {
		m.root = m.drawValue(m.size)
	}
	m.compare([]any{"JSON.SET", "a", "$", m.spell(m.root)}, "OK")
	for range commands {
		m.compare(m.drawCommand())
	}
}

// drawCommand applies a command to the model, and returns it with its reply.
func (m *comparison) drawCommand() (args []any, want string) {
	c := &call{generator: m.generator, size: m.size, resp3: m.resp3}
	if m.root != nil {
		c.root = m.root.clone()
	}
	command := pick(m.generator, modelCommands...)
	for command.name == "JSON.RESP" && !m.resp3 { // the model lacks the RESP2 format of doubles
		command = pick(m.generator, modelCommands...)
	}
	for tries := pick(m.generator, 0, 30, 30, 30); ; tries-- {
		c.path = m.drawPath(c.root)
		if command.dependsOnOrder() && c.overlaps() {
			continue
		}
		// Prefer paths that the command can use, and keep the document from being replaced all the time.
		if tries <= 0 || slices.ContainsFunc(c.matches, isOneOf(command.on)) && (command.on != nil || len(c.steps) > 0) {
			break
		}
	}
	c.args = []any{command.name, "a", c.text}
	if want = command.exec(c); command.endsWithJSON() && m.oneIn(15) {
		last := &c.args[len(c.args)-1]
		*last, want = fmt.Sprintf(pick(m.generator, "[%s", "[%s,]", "%s 1", "{%s}", `[%s,"\ud800"]`, "[%s,01]"), *last), failure
	}
	if want != failure {
		m.root = c.root
	}
	return c.args, want
}

// dependsOnOrder reports whether the result for nested matches depends on their order, which Redis does not specify.
func (c modelCommand) dependsOnOrder() bool {
	return slices.Contains([]string{"JSON.MERGE", "JSON.CLEAR", "JSON.ARRPOP"}, c.name)
}

func (c modelCommand) endsWithJSON() bool {
	return slices.Contains([]string{"JSON.MSET", "JSON.MERGE", "JSON.ARRAPPEND", "JSON.ARRINSERT"}, c.name)
}

// compare executes a command that the model has already applied.
func (m *comparison) compare(args []any, want string) {
	const script = `redis.call('incr', KEYS[2]) redis.pcall(unpack(ARGV)) `
	get, other := words("JSON.GET a"), pick(m.generator, "{a}", "b")
	eval := func(ending string) []any { return append([]any{"EVAL", script + ending, 2, "a", other}, args...) }
	var replies []client.Value // to args, and then to each JSON.GET
	mode := pick(m.generator, "alone", "alone", "alone", "in MULTI", "in a script", "after a rollback")
	switch mode {
	case "in MULTI":
		all := m.pipeline(words("MULTI"), args, get, []any{"INCR", other}, words("EXEC"), get)
		if len(all[4].Elems) != 3 {
			m.t.Fatalf("%.300q in MULTI: got %s", fmt.Sprint(args), mapped(all, show))
		}
		replies = []client.Value{all[4].Elems[0], all[4].Elems[1], all[5]}
	case "in a script": // Lua converts the reply, so only the document is compared
		replies, want = m.pipeline(eval("return redis.call('json.get', KEYS[1])"), get), m.document()
	case "after a rollback":
		replies = m.pipeline(eval("error('roll back')"), args, get)[1:]
	default:
		replies = m.pipeline(args, get)
	}
	for i, got := range mapped(replies, show) {
		if i == 1 {
			want = m.document()
		}
		if got != want && (want != failure || !strings.HasPrefix(got, "-")) {
			m.t.Fatalf("%.300q %s with %s: reply %d %s", fmt.Sprint(args), mode, other, i, difference(got, want))
		}
	}
}

func (m *comparison) document() string {
	if m.root == nil {
		return null
	}
	return bulk(m.root.String())
}

func difference(got, want string) string {
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	from := max(0, at-60)
	return fmt.Sprintf("differs at byte %d\n got %.200q\nwant %.200q", at, got[from:], want[from:])
}
