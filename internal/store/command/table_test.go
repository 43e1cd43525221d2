package command_test

import (
	"bytes"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog" // installs the command table
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/syntax"
	"github.com/katakv/katakv/internal/testbed/commandtest"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestTableIsWellFormed(t *testing.T) {
	all := command.All()
	if !slices.IsSortedFunc(all, func(a, b *command.Spec) int { return strings.Compare(a.Name, b.Name) }) {
		t.Error("All is not sorted")
	}
	seen := map[string]bool{}
	for _, s := range all {
		checkSpec(t, s, seen)
		if got, ok := command.Lookup([]byte(strings.ToUpper(s.Name))); !ok || got != s {
			t.Errorf("Lookup(%s) = %v, %v", strings.ToUpper(s.Name), got, ok)
		}
		for _, sub := range s.Subcommands {
			checkSpec(t, sub, seen)
			if got, ok := s.Subcommand([]byte(strings.ToUpper(sub.Name))); !ok || got != sub {
				t.Errorf("Subcommand(%s) = %v, %v", sub.Name, got, ok)
			}
		}
	}
}

func checkSpec(t *testing.T, s *command.Spec, seen map[string]bool) {
	t.Helper()
	name := s.FullName()
	if seen[name] {
		t.Errorf("%s appears twice", name)
	}
	seen[name] = true
	if name != strings.ToLower(name) || s.Arity == 0 || s.Group == "" {
		t.Errorf("%s: bad name, arity or group", name)
	}
	if s.Refusal != "" {
		return
	}
	if s.Summary == "" || s.Since == "" || s.Complexity == "" || strings.HasSuffix(s.Summary, ".") {
		t.Errorf("%s: summary, since or complexity is missing or ends with a period", name)
	}
	if len(s.Categories()) == 0 {
		t.Errorf("%s has no category", name)
	}
	checkKeys(t, s)
	checkExecution(t, s)
}

// checkKeys checks where a row's keys are, and what becomes of several.
func checkKeys(t *testing.T, s *command.Spec) {
	t.Helper()
	several := s.FirstKey != s.LastKey || s.Movable()
	switch {
	case s.FirstKey == 0:
		if s.LastKey != 0 || s.Step != 0 || s.Join != command.JoinNone {
			t.Errorf("%s has no keys, but says something of them", s.FullName())
		}
	case s.Step < 1 || s.LastKey == 0 || s.LastKey > 0 && s.LastKey < s.FirstKey || s.FirstKey >= max(s.Arity, -s.Arity) && s.CommandAt == 0:
		t.Errorf("%s: bad key positions", s.FullName())
	case !several && s.Join != command.JoinNone:
		t.Errorf("%s has one key, and joins replies", s.FullName())
	case s.Join != command.JoinNone && s.LastKey >= 0:
		t.Errorf("%s cannot be divided: it has a fixed number of keys", s.FullName())
	}
}

// checkExecution checks that what works on data is executed by shards, and nothing else is.
func checkExecution(t *testing.T, s *command.Spec) {
	t.Helper()
	reads, writes := s.Flags.Has(command.SpecReadOnly), s.Flags.Has(command.SpecWrite)
	if reads && writes {
		t.Errorf("%s both writes and only reads", s.FullName())
	}
	if s.FullName() == "kata|range" || s.FullName() == "kata|observe" { // the server merges internal scans of its database
		return
	}
	// FLUSHALL is executed as many deletions of slots, MIGRATE and MOVE as DUMP and DEL, FT.* as internal requests.
	if s.RunsOnShards() != (reads || writes) && s.Name != "flushall" && s.Name != "migrate" && s.Name != "move" &&
		s.Name != "swapdb" && s.Group != command.GroupSearch {
		t.Errorf("%s: executed by shards %v, but reads %v, writes %v", s.FullName(), s.RunsOnShards(), reads, writes)
	}
	if s.Flags.Has(command.SpecDenyOOM) && !writes {
		t.Errorf("%s may need more space, and does not write", s.FullName())
	}
	if s.Exec != nil && !s.HasKeys() && s.Target == command.TargetNone {
		t.Errorf("%s is executed by shards, but does not say by which", s.FullName())
	}
	if s.Exec == nil && (s.Options != nil || s.Join != command.JoinNone || s.Target != command.TargetNone) {
		t.Errorf("%s is not executed, but says how", s.FullName())
	}
}

// TestKeysOfOperations draws arguments for every row: its operations have the keys that COMMAND tells, and are those of another node.
func TestKeysOfOperations(t *testing.T) {
	r, s := rand.New(rand.NewPCG(require.Seed(t), 0)), commandtest.NewStore(t)
	for _, spec := range rows() {
		drawn := 0
		for range 300 {
			op, ok := draw(r, s, spec)
			if !ok {
				continue
			}
			drawn++
			keys := make([][]byte, op.NumKeys())
			for i := range keys {
				keys[i] = op.Key(i)
			}
			if want := spec.Keys(op.Args); !slices.EqualFunc(keys, want, bytes.Equal) {
				t.Fatalf("%q: got keys %q, want %q", op.Args, keys, want)
			}
			if got, rest, err := command.DecodeOperation(command.AppendOperation(nil, &op)); err != nil || len(rest) > 0 || !commandtest.SameOperation(&got, &op) {
				t.Fatalf("%q: got %q from its binary form, %v", op.Args, got.Args, err)
			}
			all := make([]int, len(keys))
			for i := range all {
				all[i] = i
			}
			if spec.Join == command.JoinNone {
				continue
			}
			if whole := op.Fragment(all); !commandtest.SameOperation(&whole, &op) {
				t.Fatalf("%q: got %q from a fragment with all its keys", op.Args, whole.Args)
			}
		}
		if drawn == 0 {
			t.Errorf("%s: no arguments were right", spec.FullName())
		}
	}
}

func TestResolve(t *testing.T) {
	tests := []struct{ line, name, err string }{
		{"get k", "get", ""},
		{"GeT k", "get", ""},
		{"get", "", "ERR wrong number of arguments for 'get' command"},
		{"get a b", "", "ERR wrong number of arguments for 'get' command"},
		{"set k", "", "ERR wrong number of arguments for 'set' command"},
		{"FOO bar baz", "", "ERR unknown command 'FOO', with args beginning with: 'bar' 'baz' "},
		{strings.Repeat("x", 40), "", "ERR unknown command '" + strings.Repeat("x", 40) + "', with args beginning with: "},
		{"cluster", "", "ERR wrong number of arguments for 'cluster' command"},
		{"CLUSTER Info", "cluster|info", ""},
		{"cluster info x", "", "ERR wrong number of arguments for 'cluster|info' command"},
		{"cluster nope", "", "ERR unknown subcommand 'nope'. Try CLUSTER HELP."},
		{"cluster meet 1.2.3.4 1", "", "ERR CLUSTER MEET is not supported: the cluster manages itself; use `katakv cluster`"},
		{"module unload x", "", "ERR MODULE UNLOAD is not supported: modules are built in"},
		{"command", "command", ""},
		{"command count", "command|count", ""},
		{"config get", "", "ERR wrong number of arguments for 'config|get' command"},
		{"config get *", "config|get", ""},
	}
	for _, tt := range tests {
		s, err := command.Resolve(commandtest.Split(tt.line))
		if got := commandtest.ErrorText(err); got != tt.err {
			t.Errorf("%q: got error %q, want %q", tt.line, got, tt.err)
		}
		if err == nil && s.FullName() != tt.name {
			t.Errorf("%q: got %s, want %s", tt.line, s.FullName(), tt.name)
		}
	}
}

func TestUnknownCommandStaysOneShortLine(t *testing.T) {
	args := [][]byte{[]byte("a\r\nb\x00\xff"), []byte(strings.Repeat("y", 1000)), []byte("z")}
	_, err := command.Resolve(args)
	if strings.ContainsAny(err.Message, "\r\n\x00") || len(err.Message) > 400 {
		t.Errorf("got %q", err.Message)
	}
}

func TestOptions(t *testing.T) {
	const badExpiry = "ERR invalid expire time in "
	const badRevision = " is no revision, which looks like 4711-0"
	for _, tt := range []struct{ line, err string }{
		{"set k v", ""},
		{"set k v XX Get", ""},
		{"set k v nx xx", "ERR syntax error"},
		{"set k v what", "ERR syntax error"},
		{"set k v EX 10 NX GET ex 20 nx", ""},
		{"set k v EX", "ERR syntax error"},
		{"set k v EX 10 PX 10", "ERR syntax error"},
		{"set k v EX 10 KEEPTTL", "ERR syntax error"},
		{"set k v KEEPTTL EXAT 10", "ERR syntax error"},
		{"set k v PERSIST", "ERR syntax error"},
		{"set k v EX x", "ERR value is not an integer or out of range"},
		{"set k v PXAT 0", badExpiry + "'set' command"},
		{"set k v EXAT 9223372036854776", badExpiry + "'set' command"},
		{"set k v IFEQ", "ERR syntax error"},
		{"set k v IFEQ a IFNE b", "ERR syntax error"},
		{"set k v IFEQ a NX", "ERR syntax error"},
		{"set k v XX IFDEQ a", "ERR syntax error"},
		{"setex k 0 v", badExpiry + "'setex' command"},
		{"PSETEX k -1 v", badExpiry + "'psetex' command"},
		{"getex k KEEPTTL", "ERR syntax error"},
		{"getex k PERSIST EX 1", "ERR syntax error"},
		{"getex k PX 0", ""}, // wrong only if there is such a key
		{"delex k ifeq", "ERR wrong number of arguments for 'delex' command"},
		{"hsetex h fields 2 a b", "ERR wrong number of arguments"},
		{"hsetex h fields 1 a b c", "ERR unknown argument: c"},
		{"hsetex h fxx ex 10 fields", "ERR wrong number of arguments for 'hsetex' command"},
		{"hsetex h fields x a b", "ERR invalid number of fields"},
		{"hsetex h fields 0 a b", "ERR invalid number of fields"},
		{"hsetex h fields 2147483648 a b", "ERR invalid number of fields"},
		{"hsetex h nx xx fields 1 a b", "ERR syntax error"},
		{"hsetex h fxx ex 10 x", "ERR unknown argument: x"},
		{"hsetex h fxx fxx fields 1 a b", "ERR Only one of FXX or FNX arguments can be specified"},
		{"hsetex h ex 1 ex 1 fields 1 a b", "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"},
		{"hsetex h keepttl px fields 1 a b", "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"},
		{"hsetex h ex fields 1 a b", "ERR value is not an integer or out of range"},
		{"hsetex h ex -1 1 a b", "ERR invalid expire time, must be >= 0"},
		{"hsetex h exat 281474976710656 1 a b", badExpiry + "'hsetex' command"},
		{"msetnx a 1 b", "ERR wrong number of arguments for 'msetnx' command"},
		{"mset a 1 b 2", ""},
		{"mset a 1 b", "ERR wrong number of arguments for 'mset' command"},
		{"incrby k 5", ""},
		{"incrby k 5.0", "ERR value is not an integer or out of range"},
		{"decrby k -9223372036854775807", ""},
		{"decrby k -9223372036854775808", "ERR decrement would overflow"},
		{"getrange k -9223372036854775808 9223372036854775807", ""},
		{"getrange k 0 x", "ERR value is not an integer or out of range"},
		{"getrange k 0 9223372036854775808", "ERR value is not an integer or out of range"},
		{"setrange k 9223372036854775807 x", ""},
		{"setrange k -1 x", "ERR offset is out of range"},
		{"setrange k x x", "ERR value is not an integer or out of range"},
		{"cluster countkeysinslot 16383", ""},
		{"cluster countkeysinslot 16384", "ERR Invalid slot"},
		{"cluster countkeysinslot -1", "ERR Invalid slot"},
		{"ping", "ERR PING is not a data command"},
		{"KATA SET k v", ""},
		{"kata set k v if absent", ""},
		{"KATA SET k v IF PRESENT", ""},
		{"KATA SET k v IF 12-3", ""},
		{"KATA SET k v IF 12", `ERR the condition: "12"` + badRevision},
		{"KATA SET k v IF 0-0", `ERR the condition: "0-0"` + badRevision},
		{"KATA SET k v UNLESS ABSENT", "ERR syntax error"},
		{"KATA SET k v IF", "ERR syntax error"},
		{"KATA SET k v IF ABSENT PRESENT", "ERR syntax error"},
		{"KATA DEL k IF 12-3", ""},
		{"KATA DEL k IF PRESENT", ""},
		{"KATA DEL k IF ABSENT", `ERR the condition: "ABSENT"` + badRevision},
	} {
		if _, err := command.Parse(commandtest.Split(tt.line)); commandtest.ErrorText(err) != tt.err {
			t.Errorf("%q: got error %q, want %q", tt.line, commandtest.ErrorText(err), tt.err)
		}
	}
}

func TestSlotsOfOperations(t *testing.T) {
	get := command.New("get", []byte("{a}1"))
	count := keyspace.CountKeys(99)
	if get.Slot() != slot.Of([]byte("a")) || count.Slot() != 99 {
		t.Errorf("got slots %d and %d, want %d and 99", get.Slot(), count.Slot(), slot.Of([]byte("a")))
	}
	same, other := command.New("del", commandtest.List("{a}1", "{a}2")...), command.New("del", commandtest.List("a", "b")...)
	if !same.OneSlot() || other.OneSlot() || !count.OneSlot() {
		t.Errorf("in one slot: got %v, %v and %v; want true, false, true", same.OneSlot(), other.OneSlot(), count.OneSlot())
	}
	if audit := internode.AskAudit(7); !audit.NamesShard() || audit.Shard() != 7 || get.NamesShard() {
		t.Errorf("an audit is for shard %d: %v", audit.Shard(), audit.NamesShard())
	}
}

func TestParseIntAgreesWithStrconv(t *testing.T) {
	texts := []string{
		"0", "-1", "1", "10", "9223372036854775807", "-9223372036854775808", "9223372036854775808",
		"-9223372036854775809", "18446744073709551615", "18446744073709551616", "99999999999999999999", "",
		"-", "+1", "01", "-0", "00", " 1", "1 ", "1.0", "1e3", "0x10", "1_0", "abc",
	}
	for _, text := range texts {
		want, err := strconv.ParseInt(text, 10, 64)
		// Redis accepts exactly the form that it would print.
		ok := err == nil && strconv.FormatInt(want, 10) == text
		got, gotOK := syntax.ParseInt([]byte(text))
		if gotOK != ok || (ok && got != want) {
			t.Errorf("ParseInt(%q) = %d, %v; want %d, %v", text, got, gotOK, want, ok)
		}
	}
}

func FuzzParseInt(f *testing.F) {
	for _, seed := range []string{"0", "-1", "9223372036854775807", "-9223372036854775808", "007"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		want, err := strconv.ParseInt(string(text), 10, 64)
		ok := err == nil && strconv.FormatInt(want, 10) == string(text)
		if got, gotOK := syntax.ParseInt(text); gotOK != ok || (ok && got != want) {
			t.Errorf("ParseInt(%q) = %d, %v; want %d, %v", text, got, gotOK, want, ok)
		}
	})
}

func TestLimits(t *testing.T) {
	limits := command.Limits{MaxKeyBytes: 3, MaxValueBytes: 5}
	tests := []struct{ line, err string }{
		{"set abc 12345", ""},
		{"set abcd 1", "ERR key of 4 bytes is over the limit of 3 bytes: use a shorter key"},
		{"set abc 123456", "ERR value of 6 bytes is over the limit of 5 bytes (setting max-value-bytes): raise it with 'katakv set max-value-bytes=1MiB'"},
		{"mset a 1 b 123456", "ERR value of 6 bytes is over the limit of 5 bytes (setting max-value-bytes): raise it with 'katakv set max-value-bytes=1MiB'"},
		{"setrange a 0 123456", "ERR value of 6 bytes is over the limit of 5 bytes (setting max-value-bytes): raise it with 'katakv set max-value-bytes=1MiB'"},
		{"kata set abcd 1", "ERR key of 4 bytes is over the limit of 3 bytes: use a shorter key"},
		{"mget a b abcd", "ERR key of 4 bytes is over the limit of 3 bytes: use a shorter key"},
	}
	for _, tt := range tests {
		op, err := command.Parse(commandtest.Split(tt.line))
		if err != nil {
			t.Fatal(err)
		}
		if got := commandtest.ErrorText(limits.Check(&op)); got != tt.err {
			t.Errorf("%q: got %q, want %q", tt.line, got, tt.err)
		}
	}
}

func TestFrontPathDoesNotAllocate(t *testing.T) {
	for _, line := range []string{"SET k v", "get k", "Incr k", "del a b c", "setnx k v"} {
		args := commandtest.Split(line)
		allocs := testing.AllocsPerRun(100, func() {
			op, err := command.Parse(args)
			if err != nil || &op.Key(0)[0] != &args[1][0] {
				t.Fatalf("%q: %v, or the key was copied", line, err)
			}
		})
		if allocs != 0 {
			t.Errorf("%q: got %v allocations, want 0", line, allocs)
		}
	}
}

// TestWordsInRows looks for misspelled flags and names, which would otherwise have no effect.
func TestWordsInRows(t *testing.T) {
	access := regexp.MustCompile(`^(;?(RO|RW|OW|RM)( (access|insert|update|delete|variable_flags))*){0,2}$`)
	for _, top := range command.All() {
		for _, s := range append([]*command.Spec{top}, top.Subcommands...) {
			if !access.MatchString(s.Access) {
				t.Errorf("%s: invalid Access %q", s.FullName(), s.Access)
			}
			for word := range strings.FieldsSeq(s.Info) {
				if flags := (&command.Spec{Info: strings.TrimPrefix(word, "-")}).InfoFlags(); len(flags) != 1 {
					t.Errorf("%s: unknown flag %q in Info", s.FullName(), word)
				}
			}
			for _, name := range []string{s.PermissionOf, s.PerKey} {
				if name != "" && command.Named(name) == nil {
					t.Errorf("%s names the unknown command %q", s.FullName(), name)
				}
			}
		}
	}
}
