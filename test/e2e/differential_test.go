package e2e

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// difference is an answer of KataKV that differs from Redis's on purpose. Redis is not sent the command then, so that both go
// on with the same data: that of a write must be a refusal.
type difference struct {
	command string // its full name in the table
	answer  string // what the answer contains
	why     string
	seldom  bool // random calls need not lead there
}

// valkeySyntax is syntax of the table that Redis does not have. TestSameAsValkey compares it.
var valkeySyntax = strings.NewReplacer(
	" [NOSCORES]", "", "[NX | XX] [FNX", "[FNX", " | BYPOLYGON num-vertices longitude latitude [longitude latitude ...]", "",
)

var differences = []difference{
	{
		command: "setrange", answer: "string exceeds maximum allowed size",
		why: "the limit is that of the cluster, max-value-bytes, not Redis's proto-max-bulk-len, which Redis names",
	},
	{command: "set", answer: "hexadecimal", seldom: true, why: "with GET, Redis 8.8 sends two replies: the value and this error"},
	{command: "move", answer: "not allowed", seldom: true, why: "not in transactions and scripts: the databases are in different shards"},
	{command: "copy", answer: "another database", seldom: true, why: "the same"},
	{command: "pfcount", why: "Redis writes the estimate into the string, so that GET differs; TestHyperLogLogsAsInRedis compares estimates"},
	{command: "memory|usage", answer: ":", why: "a key costs what is stored, not what Redis would allocate"},
	{command: "lcs", answer: "too long for LCS", seldom: true, why: "the limit is the same, but Redis names its own"},
	{command: "expiretime", answer: ":1", seldom: true, why: "both say by their own clocks when seconds from now are over; no other moment begins so"},
	{command: "pexpiretime", answer: ":1", seldom: true, why: "the same"},
	{command: "hexpiretime", answer: ":1", seldom: true, why: "the same"},
	{command: "hpexpiretime", answer: ":1", seldom: true, why: "the same"},
	{command: "dump", answer: "\x09\x00", seldom: true, why: "a stream is in the oldest form that keeps all of it, here that of Redis 5.0"},
	{command: "dump", answer: "\x0a\x00", seldom: true, why: "the same of 7.0, uncompressed"},
	{command: "dump", answer: "\x0b\x00", seldom: true, why: "the same of 7.2"},
	{command: "dump", answer: "\x0c\x00", seldom: true, why: "the same of 7.4, for a hash"},
	{command: "dump", answer: "\x0d\x00", seldom: true, why: "the same of 8.6"},
	{command: "dump", answer: "\x0e\x00", seldom: true, why: "the same of 8.8"},
	{command: "dump", answer: "\x08\x00", why: "the payload is of the version of Redis 4.0, which newer ones read"},
	{command: "object|freq", answer: ":", why: "it is estimated from samples; Redis refuses it without an LFU policy"},
	{command: "object|freq", answer: "the use of keys", seldom: true, why: "there is no estimate in transactions and scripts"},
	{command: "object|encoding", answer: "embstr", why: "Redis says raw of what APPEND or SETRANGE made, and nobody remembers that here"},
	{command: "object|encoding", answer: "int", why: "the same"},
	{command: "fcall", answer: "umber of keys", seldom: true, why: "Redis looks for the function first"},
	{command: "fcall_ro", answer: "umber of keys", seldom: true, why: "the same"},
	{command: "fcall", answer: "not an integer", seldom: true, why: "the same, in a transaction"},
	{command: "fcall_ro", answer: "not an integer", seldom: true, why: "the same"},
	{command: "function|dump", answer: "$", why: "Redis compresses the libraries"},
	{command: "cluster|countkeysinslot", why: "a single Redis refuses it; the plain port counts keys as the cluster port does"},
}

// wholeReads return all that a key holds, one for each type of Redis's; the key comes first. Those that the table has are
// compared for every key in the end.
var wholeReads = []string{"get", "lrange 0 -1", "smembers", "hgetall", "zrange 0 -1 WITHSCORES", "xrange - +"}

// TestSameAsRedis sends random commands for every row of the command table that works on data to KataKV and to Redis 8.8, in
// every mode. It compares each answer byte for byte, the events of each key, and in the end all keys and values. The keys are
// in several shards of database 0. A new row takes part by itself.
func TestSameAsRedis(t *testing.T) {
	t.Parallel()
	redis := require.LatestRedis(t)
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 4, MaxValueBytes: 8 << 20})
	d := newDifferential(t, command.All(), c.Nodes[0].Plain, redis)
	d.watchEvents(t)
	for _, seed := range differentialSeeds(t, 20) {
		for _, d.mode = range []mode{pipelined, singly, inMulti, inScript} {
			rounds := map[mode]int{pipelined: 20, singly: 5, inMulti: 30, inScript: 30}[d.mode] // the first two wait for more syncs
			for _, d.protocol = range []int{resp.Protocol2, resp.Protocol3} {
				if found := d.compareSeed(t, seed, rounds); found != "" {
					t.Fatalf("seed %d, RESP%d, %s: %s", seed, d.protocol, d.mode, found)
				}
			}
		}
	}
	d.checkCoverage(t)
	for _, known := range differences {
		if !d.met[known] && !known.seldom {
			t.Errorf("%s never answers %q (%s): remove it from differences", known.command, known.answer, known.why)
		}
	}
}

// differentialSeeds returns a fixed seed, unless a search was asked for with require.SeedsEnv or require.FullEnv. New seeds also
// find quirks of Redis itself, which somebody has to judge.
func differentialSeeds(t *testing.T, full int) []uint64 {
	if require.Full() || os.Getenv(require.SeedsEnv) != "" {
		return require.Seeds(t, full)
	}
	return []uint64{1}
}

// TestSameAsRedisFindsDifferences holds Redis against itself, by commands of all its types, and then against a Redis that
// counts up where it should count down.
func TestSameAsRedisFindsDifferences(t *testing.T) {
	t.Parallel()
	const write, read = command.SpecWrite, command.SpecReadOnly
	var specs []*command.Spec
	for _, s := range []struct {
		group   command.Group
		flags   command.SpecFlags
		name    string
		lastKey int
		syntax  string
	}{
		{"generic", write, "del", -1, "key [key ...]"},
		{"generic", write, "expire", 1, "key seconds [NX | XX | GT | LT]"},
		{"generic", read, "ttl", 1, "key"},
		{"string", read, "get", 1, "key"},
		{"string", write, "decr", 1, "key"},
		{"list", write, "lpush", 1, "key element [element ...]"},
		{"list", read, "lrange", 1, "key start stop"},
		{"list", write, "lmove", 2, "source destination <LEFT | RIGHT> <LEFT | RIGHT>"},
		{"list", write, "blpop", -2, "key [key ...] timeout"},
		{"set", write, "sadd", 1, "key member [member ...]"},
		{"set", write, "spop", 1, "key [count]"},
		{"set", read, "smembers", 1, "key"},
		{"hash", write, "hset", 1, "key field value [field value ...]"},
		{"hash", read, "hgetall", 1, "key"},
		{"sorted-set", write, "zadd", 1, "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]"},
		{"sorted-set", read, "zrange", 1, "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]"},
		{"sorted-set", read, "zunion", 0, "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>]"},
		{"stream", write, "xadd", 1, "key [NOMKSTREAM] [MAXLEN [= | ~] threshold] <* | id> field value [field value ...]"},
		{"stream", read, "xrange", 1, "key start end [COUNT count]"},
	} {
		specs = append(specs, &command.Spec{
			Name: s.name, Flags: s.flags, Group: s.group, FirstKey: 1, LastKey: s.lastKey, Step: 1, Syntax: s.syntax,
		})
	}
	redis := require.Redis(t)
	d := newDifferential(t, specs, require.Redis(t), redis)
	if found := d.compareSeed(t, require.Seed(t), 100); found != "" {
		t.Errorf("seed %d: Redis differs from itself: %s", require.Seed(t), found)
	}
	d.checkCoverage(t)
	d.store = require.Redis(t, "--rename-command", "DECR", "", "--rename-command", "INCR", "DECR")
	found := d.compareSeed(t, require.Seed(t), 10)
	if commands := strings.Split(found, "\n")[1:]; len(commands) != 1 || !strings.HasPrefix(strings.ToUpper(commands[0]), "DECR") {
		t.Errorf("seed %d: got %q, want that a single DECR is found", require.Seed(t), found)
	}
}

// differential compares a store with Redis.
type differential struct {
	rows         []*row
	store, redis string // addresses
	protocol     int
	mode         mode
	// events returns the next keyspace event of a server, by its address; nil: events are not compared.
	events map[string]func() string
	met    map[difference]bool
}

// row is a command that both have.
type row struct {
	*command.Spec
	syntax [][]commandtest.Term
	// random and unordered are what Redis says of its answers.
	random, unordered bool
	// answered says that there was an answer which was no error, or is one on purpose.
	answered bool
}

// call is a command as it is sent.
type call struct {
	*row
	args []string
}

// step is a call, and perhaps others that must not be left without it.
type step []call

// newDifferential takes part in what specs have of commands on data.
func newDifferential(t *testing.T, specs []*command.Spec, store, redis string) *differential {
	t.Helper()
	d := &differential{store: store, redis: redis, protocol: resp.Protocol2, mode: pipelined, met: map[difference]bool{}}
	for _, s := range specs {
		d.add(t, s)
		for _, sub := range s.Subcommands {
			d.add(t, sub)
		}
	}
	return d
}

// add adds a row for s if it works on data, and Redis has it.
func (d *differential) add(t *testing.T, s *command.Spec) {
	t.Helper()
	onData := s.Flags.Has(command.SpecWrite) || s.Flags.Has(command.SpecReadOnly)
	// MIGRATE would connect to any drawn word, and SWAPDB does not take the spread database 0.
	if !onData || s.Refusal != "" || s.Group == command.GroupKata || s.Name == "migrate" || s.Name == "swapdb" {
		return
	}
	about := d.talk(t, d.redis, []call{{args: []string{"COMMAND", "INFO", s.FullName()}}})[0]
	if !strings.Contains(about, s.FullName()) {
		t.Logf("%s is not compared: this Redis does not have it", s.FullName())
		return
	}
	syntax := valkeySyntax.Replace(s.Syntax)
	d.rows = append(d.rows, &row{
		Spec: s, syntax: commandtest.ParseSyntax(syntax),
		random:    strings.Contains(about, "nondeterministic_output\r\n") && s.Group != command.GroupStream,
		unordered: strings.Contains(about, "nondeterministic_output_order\r\n"),
	})
}

// checkCoverage fails the test for commands that were never called rightly.
func (d *differential) checkCoverage(t *testing.T) {
	t.Helper()
	for _, r := range d.rows {
		if !r.answered {
			t.Errorf("%s %s was answered by errors only: add good words for its arguments to argumentWords", r.FullName(), r.Syntax)
		}
	}
}

// compareSeed draws as many steps for each row as there are rounds. It returns the first difference, with the few commands
// that lead to it.
func (d *differential) compareSeed(t *testing.T, seed uint64, rounds int) string {
	t.Helper()
	draw := &drawer{Rand: rand.New(rand.NewPCG(seed, uint64(d.protocol))), differential: d}
	var steps []step
	for range rounds {
		for _, i := range draw.Perm(len(d.rows)) {
			r, times := d.rows[i], 1
			if r.CountAt > 0 && r.TimeoutAt != 0 || r.differs() || !inScript.allows(r) {
				times = 4 // few arguments are right or lead to the difference, or few modes allow the command
			}
			if !d.mode.allows(r) {
				continue
			}
			for range times {
				steps = append(steps, draw.step(r))
			}
		}
	}
	found := d.compare(t, steps)
	if found == "" {
		return ""
	}
	t.Logf("seed %d, RESP%d: %s\nlooking for fewer commands that lead there", seed, d.protocol, found)
	require.Shrink(steps, func(fewer []step) bool {
		again := d.compare(t, fewer)
		if again != "" {
			found = again
		}
		return again != ""
	})
	return found
}

// compare sends the steps to both, reads every key and deletes it. It returns the first difference, if any.
func (d *differential) compare(t *testing.T, steps []step) string {
	t.Helper()
	batches, ending := batchesOf(steps), d.ending(slices.Concat(steps...))
	sent := slices.Concat(d.send(t, d.store, batches), d.talk(t, d.store, ending))
	var answers []string // of the calls that Redis is sent, too
	shared := func(calls []call) (kept []call) {
		for _, c := range calls {
			if !d.onPurpose(c, sent[0]) {
				kept, answers = append(kept, c), append(answers, sent[0])
			}
			sent = sent[1:]
		}
		return kept
	}
	for i := range batches {
		batches[i] = shared(batches[i])
	}
	drawn, ending := slices.Concat(batches...), shared(ending)
	wanted := slices.Concat(d.send(t, d.redis, batches), d.talk(t, d.redis, ending))
	events := d.eventDifference(t)
	for i, c := range slices.Concat(drawn, ending) {
		if !c.same(answers[i], wanted[i]) {
			return fmt.Sprintf("the last of these commands answers %.400q, on Redis %.400q\n%s", answers[i], wanted[i],
				forRedisCLI(append(slices.Clone(drawn[:min(i, len(drawn))]), c)))
		}
		c.answered = c.answered || wanted[i][0] != '-'
	}
	if events != "" {
		return events + "\n" + forRedisCLI(drawn)
	}
	return ""
}

// differs reports whether random calls of a command must lead to one of differences.
func (r *row) differs() bool {
	return slices.ContainsFunc(differences, func(known difference) bool { return !known.seldom && known.command == r.FullName() })
}

// ending reads whatever the calls may have made a key, and then deletes it.
func (d *differential) ending(calls []call) []call {
	var keys []string
	for _, c := range calls {
		keys = append(keys, c.args[1:]...)
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)
	ending := d.call("dbsize")
	for _, read := range wholeReads {
		words := strings.Fields(read)
		for _, key := range keys {
			ending = append(ending, d.call(slices.Insert(slices.Clone(words), 1, key)...)...)
		}
	}
	for _, key := range keys {
		ending = append(ending, d.call("del", key)...)
	}
	return ending
}

// call returns the call of a command, or none where no row has it.
func (d *differential) call(args ...string) []call {
	for _, r := range d.rows {
		if r.FullName() == args[0] {
			return []call{{r, args}}
		}
	}
	return nil
}

// onPurpose reports whether the answer is one of differences.
func (d *differential) onPurpose(c call, answer string) bool {
	for _, known := range differences {
		if known.command == c.FullName() && strings.Contains(answer, known.answer) {
			d.met[known], c.answered = true, true
			return true
		}
	}
	return false
}

// same compares two answers. Whether the same time from now is later than it was before depends on whether a millisecond is over. A set that is
// sorted by nothing has no order, and a part of it may be any one; what is stored has one. Lists keep theirs, but the call does not tell what
// its key holds.
func (c call) same(got, want string) bool {
	if strings.HasPrefix(c.Name, "sort") && strings.Contains(want, "converted into double") && got[0] == '*' {
		return true // "" and " 1" stay numbers here, as in Redis 7
	}
	has := c.has
	r := *c.row
	r.unordered = r.unordered || c.FullName() == "xinfo|stream" && got[0] == '%' // a script returns a map in the order of a Lua table
	if strings.HasPrefix(c.Name, "sort") && has("by") && !has("store") {
		r.unordered, r.random = true, has("limit")
	}
	r.random = r.random || has("gt") && strings.HasSuffix(c.Name, "expire")
	return r.same(got, want)
}

func (c call) has(option string) bool {
	return slices.ContainsFunc(c.args, func(arg string) bool { return strings.EqualFold(arg, option) })
}

// maxComparedError is the length of an error that is compared: KataKV shortens the arguments that it repeats.
const maxComparedError = 140

// same compares two answers as far as Redis promises the same ones.
func (r *row) same(got, want string) bool {
	got, want = r.mask(got), r.mask(want)
	switch {
	case want[0] == '-' && strings.Contains(want, "long long") && len(got) > maxComparedError:
		return strings.HasPrefix(want, got[:maxComparedError])
	case r.random:
		return got[0] == want[0]
	case r.unordered:
		return slices.Equal(sortedLines(got), sortedLines(want))
	}
	return got == want
}

func sortedLines(text string) []string { return slices.Sorted(strings.SplitAfterSeq(text, "\r\n")) }

// unanswered is how many calls are shown where no answer came: a server sends several together.
const unanswered = 20

// talk sends the calls as one pipeline or singly, and returns the answers byte for byte.
func (d *differential) talk(t *testing.T, addr string, calls []call) []string {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	calls = slices.Insert(slices.Clone(calls), 0, call{args: []string{"HELLO", strconv.Itoa(d.protocol)}})
	write := func(calls ...call) {
		var pipeline []byte
		for _, c := range calls {
			pipeline = resp.AppendCommandStrings(pipeline, c.args...)
		}
		_, _ = conn.Write(pipeline) // if it fails, so does reading
	}
	if d.mode != singly {
		go write(calls...)
	}
	in := bufio.NewReader(conn)
	answers := make([]string, len(calls))
	for i := range calls {
		if d.mode == singly {
			write(calls[i])
		}
		_ = conn.SetReadDeadline(time.Now().Add(harness.Patience))
		if answers[i], err = readAnswer(in); err != nil {
			t.Fatalf("no answer from %s: %v; one of these waits or has no end, so give its argument words in argumentWords\n%s",
				addr, err, forRedisCLI(calls[i:min(i+unanswered, len(calls))]))
		}
	}
	return answers[1:]
}

// readAnswer reads one answer as it is: package resp would take both nulls of RESP2 for one.
func readAnswer(in *bufio.Reader) (string, error) {
	answer, err := in.ReadString('\n')
	if err != nil {
		return "", err
	}
	size, _ := strconv.Atoi(strings.TrimSpace(answer[1:]))
	switch answer[0] {
	case '$', '=':
		if size < 0 {
			return answer, nil
		}
		text := make([]byte, size+len("\r\n"))
		_, err = io.ReadFull(in, text)
		return answer + string(text), err
	case '%':
		size *= 2
	case '*', '~', '>':
	default:
		return answer, nil
	}
	for range size {
		element, err := readAnswer(in)
		if err != nil {
			return "", err
		}
		answer += element
	}
	return answer, nil
}

// forRedisCLI writes each call as a line that redis-cli understands.
func forRedisCLI(calls []call) string {
	lines := make([]string, len(calls))
	for i, c := range calls {
		words := make([]string, len(c.args))
		for j, arg := range c.args {
			words[j] = arg
			if quoted := strconv.Quote(arg); arg == "" || strings.Contains(arg, " ") || quoted != `"`+arg+`"` {
				words[j] = quoted
			}
		}
		lines[i] = strings.Join(words, " ")
	}
	return strings.Join(lines, "\n")
}
