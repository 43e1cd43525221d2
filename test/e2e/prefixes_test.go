package e2e

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// beforeExec queues a command without a prefix, and puts the prefix before EXEC.
const beforeExec mode = "before EXEC"

// prefixChain is a list of KATA subcommands, such as "with once".
type prefixChain string

func (p prefixChain) has(name string) bool { return slices.Contains(strings.Fields(string(p)), name) }

func (p prefixChain) database() string {
	if p.has("in") {
		return "3"
	}
	return "0"
}

func (p prefixChain) before(id string, args ...string) (whole []string) {
	arguments := map[string][]string{"in": {p.database()}, "with": {"strong", ""}, "once": {id}}
	for name := range strings.FieldsSeq(string(p)) {
		whole = append(append(whole, "KATA", name), arguments[name]...)
	}
	return append(whole, args...)
}

// unwrap removes what the prefixes have added to a reply.
func (p prefixChain) unwrap(reply string) string {
	switch {
	case reply[0] == '-':
	case p.has("with"):
		return elementsOf(reply)[0]
	case p.has("journey"):
		return elementsOf(reply)[1]
	}
	return reply
}

// prefixRun is one way to send all cases.
type prefixRun struct {
	chain   prefixChain
	mode    mode
	cluster bool // port
	node    int
}

// refusal returns words of the error with which a case must be refused, or "" if it must work.
func (r prefixRun) refusal(c *prefixCase) string {
	p := r.chain
	switch {
	case p == "":
		return ""
	case c.op.Spec == nil && (c.Refusal != "" || r.mode == inScript):
		return "ERR"
	case len(c.args) == 1 && r.mode != beforeExec && (p == "with" || p == "each" || p.has("each") && r.mode != inMulti && r.mode != inScript):
		return "number of arg"
	case r.mode == inScript:
		return "not allowed from script"
	case r.mode == inMulti:
		return "not allowed inside a transaction"
	case r.mode == beforeExec && (p.has("in") || p.has("with") || p.has("each")):
		return "ERR"
	case p.has("once") && c.largeReply && !p.has("each"):
		return replyTooLarge
	case r.mode == beforeExec, p == "in" && c.Group == command.GroupSearch:
		return ""
	case c.op.Spec == nil, p != "in" && !c.HasKeys(), p.has("each") && c.Join == command.JoinNone:
		return " takes "
	case p.has("once") && !p.has("in") && c.op.Writes() && c.MayWait() && !c.op.OneSlot():
		return "CROSSSLOT"
	}
	return ""
}

const replyTooLarge = "more than is remembered"

// exceedsID reports whether a write must be refused because of the reply that it has without a prefix. A blocking
// command is executed regardless.
func (r prefixRun) exceedsID(c *prefixCase, reply string) bool {
	return r.chain.has("once") && c.op.Writes() && len(reply) > katakv.MaxRememberedReplyBytes &&
		(c.op.Wait == nil || r.mode == beforeExec)
}

// applies reports whether the run sends a case.
func (r prefixRun) applies(c *prefixCase) bool {
	isWatchInDatabase := c.FullName() == "kata|observe" && r.chain == "in"
	if isWatchInDatabase || c.FullName() == "kata|range" && (r.chain == "in" || r.chain == "with") {
		return false // the server accepts these, which the tests of ranges and watches in Go send
	}
	if r.mode != beforeExec && (r.chain != "" || c.Group == command.GroupSearch) {
		return true
	}
	// Without KATA IN, a command on the whole database covers only one node on the cluster port.
	return c.op.Spec != nil && (r.mode != beforeExec || c.AllowedInTransaction()) && (!r.cluster || c.HasKeys())
}

// send returns the reply to each case, without what the mode and the prefixes have added.
func (r prefixRun) send(t *testing.T, addr, database string, cases []*prefixCase) map[*prefixCase]string {
	t.Helper()
	calls, at := []call{{args: []string{"SELECT", database}}}, map[*prefixCase]int{}
	add := func(args ...string) { calls = append(calls, call{args: args}) }
	for _, c := range cases {
		id := fmt.Sprintf("%v %p", r, c)
		switch args := r.chain.before(id, c.args...); r.mode {
		case inMulti:
			add("MULTI")
			at[c] = len(calls)
			add(args...)
			add("EXEC")
		case beforeExec:
			add("MULTI")
			add(c.args...)
			at[c] = len(calls)
			add(r.chain.before(id, "EXEC")...)
			add("DISCARD")
		case inScript:
			args = append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, args...)
			fallthrough
		default:
			at[c] = len(calls)
			add(args...)
		}
	}
	answers := (&differential{protocol: resp.Protocol2, mode: r.mode}).talk(t, addr, calls)
	replies := map[*prefixCase]string{}
	for c, i := range at {
		switch reply := r.chain.unwrap(answers[i]); {
		case r.mode == beforeExec && strings.HasPrefix(reply, "-EXECABORT"):
			replies[c] = answers[i-1]
		case r.mode == beforeExec && reply[0] == '*':
			replies[c] = elementsOf(reply)[0]
		default:
			replies[c] = reply
		}
	}
	return replies
}

// prefixOutcome has, for each case, its reply and the values of its keys afterwards.
type prefixOutcome struct{ replies, values map[*prefixCase]string }

// prefixMatrix runs cases on two nodes that share no shard. So one of them executes a command, and the other forwards
// or redirects it.
type prefixMatrix struct {
	nodes []*localcluster.Node
	cases []*prefixCase
	// unchanged are the values of the fixtures, and expected the outcomes without a prefix, by database and mode.
	unchanged map[*prefixCase]string
	expected  map[string]prefixOutcome
}

func newPrefixMatrix(t *testing.T, nodes []*localcluster.Node, cases []*prefixCase) *prefixMatrix {
	t.Helper()
	m := &prefixMatrix{nodes: nodes, cases: cases, expected: map[string]prefixOutcome{}}
	m.reset(t, "0")
	m.unchanged = m.values(t, "0")
	return m
}

func (m *prefixMatrix) pipeline(t *testing.T, database string, calls []call) []string {
	t.Helper()
	calls = slices.Insert(calls, 0, call{args: []string{"SELECT", database}})
	return (&differential{protocol: resp.Protocol2, mode: pipelined}).talk(t, m.nodes[0].Plain, calls)[1:]
}

// reset replaces all data with the fixtures.
func (m *prefixMatrix) reset(t *testing.T, database string) {
	t.Helper()
	calls := []call{{args: []string{"FLUSHALL"}}}
	for _, c := range m.cases {
		writes, _ := c.fixture()
		calls = append(calls, writes...)
	}
	for i, reply := range m.pipeline(t, database, calls) {
		if reply[0] == '-' {
			t.Fatalf("%q: %s", calls[i].args, reply)
		}
	}
}

func (m *prefixMatrix) values(t *testing.T, database string) map[*prefixCase]string {
	t.Helper()
	var calls []call
	for _, c := range m.cases {
		_, reads := c.fixture()
		calls = append(calls, reads...)
	}
	replies, values := m.pipeline(t, database, calls), map[*prefixCase]string{}
	for _, c := range m.cases {
		values[c], replies = strings.Join(replies[:len(c.keys)], ""), replies[len(c.keys):]
	}
	return values
}

// execute sends the cases of a run, and retries those with a request id through the other node.
func (m *prefixMatrix) execute(t *testing.T, r prefixRun, database string) prefixOutcome {
	t.Helper()
	addr, selected := m.nodes[r.node].Plain, database
	if r.cluster {
		addr = m.nodes[r.node].Cluster
	}
	if r.chain.has("in") {
		selected = "0"
	}
	var cases, flushes []*prefixCase
	for _, c := range m.cases {
		switch {
		case !r.applies(c):
		case c.Name == "flushdb" && r.refusal(c) == "":
			flushes = append(flushes, c)
		default:
			cases = append(cases, c)
		}
	}
	m.reset(t, database)
	o := prefixOutcome{replies: r.send(t, addr, selected, cases)}
	if r.chain.has("once") {
		cases = slices.DeleteFunc(cases, func(c *prefixCase) bool { return o.replies[c][0] == '-' || !c.op.Writes() })
		for c, again := range r.send(t, m.nodes[1-r.node].Plain, selected, cases) {
			lost := len(o.replies[c]) > katakv.MaxRememberedReplyBytes && strings.Contains(again, "too large to replay")
			if again != o.replies[c] && !lost {
				t.Errorf("%+v: %.60q: got %.200q, but %.200q for the retry", r, c.args, o.replies[c], again)
			}
		}
	}
	o.values = m.values(t, database)
	for c, reply := range r.send(t, addr, selected, flushes) {
		o.replies[c] = reply + m.pipeline(t, database, []call{{args: []string{"DBSIZE"}}})[0]
	}
	return o
}

// check compares a run with one that has no prefix.
func (m *prefixMatrix) check(t *testing.T, r prefixRun) {
	t.Helper()
	database, reference := r.chain.database(), prefixRun{mode: singly}
	if r.mode == beforeExec {
		reference.mode = beforeExec
	}
	name := database + string(reference.mode)
	if _, known := m.expected[name]; !known {
		m.expected[name] = m.execute(t, reference, database)
	}
	got, want := m.execute(t, r, database), m.expected[name]
	for c, reply := range got.replies {
		values, refusal, failed := m.unchanged[c], r.refusal(c), reply[0] == '-'
		if c.random && c.largeValues && strings.Contains(reply, replyTooLarge) ||
			!c.random && refusal == "" && r.exceedsID(c, want.replies[c]) {
			refusal = replyTooLarge
		}
		switch {
		case r.cluster && strings.HasPrefix(reply, "-MOVED") && !strings.Contains(reply, m.nodes[r.node].Cluster):
		case r.cluster && failed && (c.plainOnly || c.has("db")):
		case r.cluster && strings.HasPrefix(reply, "-CROSSSLOT") && !c.op.OneSlot():
		case refusal != "":
			if !failed || !strings.Contains(reply, refusal) {
				t.Errorf("%+v: %.60q: got %.200q, want an error with %q", r, c.args, reply, refusal)
			}
		default:
			if values = want.values[c]; !c.sameReply(reply, want.replies[c]) {
				t.Errorf("%+v: %.60q: got %.200q, want %.200q", r, c.args, reply, want.replies[c])
			}
		}
		if got.values[c] != values {
			t.Errorf("%+v: %.60q: the keys hold %.200q, want %.200q", r, c.args, got.values[c], values)
		}
	}
}

// TestPrefixes sends every command of the table with every prefix, in every mode, to both ports, and to its leader and
// another node. A prefix changes neither the reply nor the data, or else it is refused with its reason and changes
// nothing. Unless the test runs at full size, only pipelines with at most one prefix go to all four ports; other runs
// use one of them in turn. The keys also hold large values: at full size in every run, otherwise in a few.
func TestPrefixes(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 2, Shards: 4, Replicas: 1})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, conn, "SCRIPT", "LOAD", incrementScript)
	harness.Do(t, conn, "SCRIPT", "LOAD", executedScript)
	harness.Do(t, conn, "FUNCTION", "LOAD", prefixLibrary)
	cases := drawPrefixCases(t, c.Nodes[0].Plain)
	m, large := newPrefixMatrix(t, c.Nodes, cases), newPrefixMatrix(t, c.Nodes, withLargeValues(cases))

	chains := []prefixChain{"", "with once", "journey once", "once each", "in journey", "in with once", "in with once each"}
	kata, _ := command.Lookup([]byte("kata"))
	for _, s := range kata.Subcommands {
		if s.CommandAt > 0 {
			chains = append(chains, prefixChain(s.Name))
		}
	}
	runs := 0
	for i, chain := range chains {
		for j, how := range []mode{singly, pipelined, beforeExec, inMulti, inScript} {
			refuses := how == inMulti || how == inScript
			for port := range 4 {
				sampled := how != pipelined || strings.Contains(string(chain), " ")
				if chain == "" && refuses || sampled && port != (i+j)%4 && !require.Full() {
					continue
				}
				r := prefixRun{chain: chain, mode: how, cluster: port >= 2, node: port % 2}
				if m.check(t, r); require.Full() {
					large.check(t, r)
				}
				runs++
			}
		}
	}
	large.check(t, prefixRun{chain: "once", mode: singly})
	large.check(t, prefixRun{chain: "once", mode: beforeExec, node: 1})
	large.check(t, prefixRun{chain: "with once", mode: pipelined, cluster: true})
	large.check(t, prefixRun{chain: "journey once", mode: pipelined, node: 1})
	t.Logf("%d runs of %d cases", runs, len(m.cases))
	harness.CheckAlive(t, c)
}

// TestTracedPopEndsWithItsClient checks that KATA JOURNEY takes no element for a client that has disconnected.
func TestTracedPopEndsWithItsClient(t *testing.T) {
	t.Parallel()
	addr := harness.Borrow(t).Nodes[0].Plain
	conn := harness.Dial(t, addr)
	awaitBlocked := func(clients string) {
		harness.Eventually(t, func() error {
			if info := harness.Do(t, conn, "INFO", "clients").Text(); !strings.Contains(info, "blocked_clients:"+clients) {
				return fmt.Errorf("got %s, want %s blocked clients", info, clients)
			}
			return nil
		})
	}
	worker, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = worker.Write([]byte("KATA JOURNEY BLPOP jobs 0\r\n")) // if it fails, nobody blocks
	awaitBlocked("1")
	_ = worker.Close()
	awaitBlocked("0")
	harness.Do(t, conn, "RPUSH", "jobs", "job")
	if got := harness.Do(t, conn, "LPOP", "jobs").Text(); got != "job" {
		t.Errorf("got %q, want the job", got)
	}
}
