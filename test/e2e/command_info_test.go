package e2e

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// infoDifferences are the flags, categories and tips that only KataKV (+) or only Redis (-) reports.
var infoDifferences = []struct{ words, commands string }{
	// These two flags tell what works here before a node has joined a cluster, and without a quorum.
	{"+loading +stale", "asking lolwut memory|doctor memory|purge memory|stats module|list ping"},
	{"+stale", "wait waitaof"},
	{"-loading", "cluster|count-failure-reports cluster|links cluster|myid cluster|myshardid cluster|nodes " +
		"cluster|replicas cluster|shards cluster|slaves cluster|slot-stats cluster|slots shutdown watch"},
	{"-stale", "cluster|countkeysinslot failover script|load shutdown watch"},
	// MIGRATE connects to any address, which @write must not allow.
	{"-@write", "migrate"},
	// Other categories would change the permissions of existing users.
	{"-@blocking", "wait waitaof"},
	{"+@keyspace -@connection", "waitaof"},
	// Functions are cluster-wide, so these would fail on the second node.
	{"-request_policy:all_shards -response_policy:all_succeeded", "function|delete function|load function|restore"},
}

// commandInfos returns the entries of COMMAND INFO, including subcommands, by name.
func commandInfos(t *testing.T, addr string) map[string][]client.Value {
	t.Helper()
	infos := map[string][]client.Value{}
	for _, c := range harness.Do(t, harness.Dial(t, addr), "COMMAND", "INFO").Elems {
		for _, c := range append([]client.Value{c}, c.Elems[9].Elems...) {
			infos[c.Elems[0].Text()] = c.Elems
		}
	}
	return infos
}

// infoWords returns the flags, categories and tips of an entry, and its other fields as one more word.
func infoWords(info []client.Value) (words []string) {
	for _, v := range slices.Concat(info[2].Elems, info[6].Elems, info[7].Elems) {
		words = append(words, v.Text())
	}
	rest := []string{plainText(info[1]), plainText(info[3]), plainText(info[4]), plainText(info[5])}
	for _, spec := range info[8].Elems {
		if spec.Elems[0].Text() == "notes" {
			spec.Elems = spec.Elems[2:]
		}
		rest = append(rest, plainText(spec))
	}
	return append(words, strings.Join(rest, " "))
}

// TestCommandInfoAsInRedis compares every field of COMMAND INFO. TestCommandDocs checks that no command is missing.
func TestCommandInfoAsInRedis(t *testing.T) {
	t.Parallel()
	redis, compared := commandInfos(t, require.LatestRedis(t)), 0
	for name, info := range commandInfos(t, harness.Borrow(t).Nodes[0].Plain) {
		if redis[name] == nil {
			continue
		}
		var got, want []string
		ours, theirs := infoWords(info), infoWords(redis[name])
		for _, word := range slices.Concat(ours, theirs) {
			if !slices.Contains(theirs, word) {
				got = append(got, "+"+word)
			} else if !slices.Contains(ours, word) {
				got = append(got, "-"+word)
			}
		}
		for _, known := range infoDifferences {
			if slices.Contains(strings.Fields(known.commands), name) {
				want = append(want, strings.Fields(known.words)...)
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		if compared++; !slices.Equal(got, want) {
			t.Errorf("%s differs from Redis by %q, want %q", name, got, want)
		}
	}
	if compared < 350 {
		t.Errorf("only %d commands were compared", compared)
	}
}

// TestCommandGetKeysAsInRedis compares GETKEYS and GETKEYSANDFLAGS for random calls of every command.
func TestCommandGetKeysAsInRedis(t *testing.T) {
	t.Parallel()
	d := &differential{
		store: harness.Borrow(t).Nodes[0].Plain, redis: require.LatestRedis(t), protocol: resp.Protocol3, mode: pipelined,
	}
	draw := &drawer{Rand: rand.New(rand.NewPCG(require.Seed(t), 0)), differential: d}
	inRedis := commandInfos(t, d.redis)
	for _, s := range command.All() {
		for _, s := range append([]*command.Spec{s}, s.Subcommands...) {
			if inRedis[s.FullName()] == nil || s.Container() {
				continue
			}
			r := &row{Spec: s, syntax: commandtest.ParseSyntax(valkeySyntax.Replace(s.Syntax))}
			d.rows = append(d.rows, r)
			var calls []call
			for range 100 {
				args := append(strings.Split(s.FullName(), "|"), draw.sequence(r, r.syntax)...)
				if s.Name == "migrate" && (call{r, args}).has("keys") {
					args[s.FirstKey] = "" // as KEYS requires
				}
				for _, sub := range []string{"GETKEYS", "GETKEYSANDFLAGS"} {
					calls = append(calls, call{r, append([]string{"COMMAND", sub}, args...)})
				}
			}
			got, want := d.talk(t, d.store, calls), d.talk(t, d.redis, calls)
			for i := range calls {
				if got[i] != want[i] && !keysMayDiffer(s, calls[i].args[2:]) {
					t.Errorf("%.30q: got %.200q, want %.200q", calls[i].args, got[i], want[i])
					break
				}
			}
		}
	}
}

// keysMayDiffer reports whether Redis may list keys that a call does not use: its options are invalid, or GEORADIUS has
// several destinations, of which only the last counts.
func keysMayDiffer(s *command.Spec, words []string) bool {
	var args [][]byte
	destinations := 0
	for _, word := range words {
		args = append(args, []byte(word))
		if s.StoreAt > 0 && strings.HasPrefix(strings.ToLower(word), "store") {
			destinations++
		}
	}
	return destinations > 1 || s.Movable() && s.CheckArity(args) == nil && s.Options != nil && s.Options(args) != nil
}
