package access_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

// redis is a connection to a new Redis.
type redis struct {
	t    *testing.T
	conn net.Conn
	in   *resp.ReplyParser
}

func newRedis(t *testing.T) *redis {
	t.Helper()
	return dialRedis(t, require.Redis(t))
}

func dialRedis(t *testing.T, addr string) *redis {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &redis{t, conn, resp.NewReplyParser(resp.DefaultReplyLimits())}
}

func (r *redis) do(args ...string) resp.Value {
	r.t.Helper()
	if _, err := r.conn.Write(resp.AppendCommand(nil, words(args...)...)); err != nil {
		r.t.Fatal(err)
	}
	for {
		v, err := r.in.Next()
		if !errors.Is(err, resp.ErrIncomplete) {
			if err != nil {
				r.t.Fatal(err)
			}
			return v
		}
		n, err := r.conn.Read(r.in.Space(64 << 10))
		if err != nil {
			r.t.Fatal(err)
		}
		r.in.Commit(n)
	}
}

func words(args ...string) [][]byte {
	list := make([][]byte, len(args))
	for i, arg := range args {
		list[i] = []byte(arg)
	}
	return list
}

// each calls visit for every command and subcommand that is not refused.
func each(visit func(*command.Spec)) {
	for _, s := range command.All() {
		for _, s := range append([]*command.Spec{s}, s.Subcommands...) {
			if s.Refusal == "" {
				visit(s)
			}
		}
	}
}

// TestCategoriesAsRedis compares the categories of all commands that both have.
func TestCategoriesAsRedis(t *testing.T) {
	r, compared := newRedis(t), 0
	each(func(s *command.Spec) {
		info := r.do("COMMAND", "INFO", s.FullName()).Elems[0]
		if len(info.Elems) < 7 {
			return
		}
		var want []string
		for _, category := range info.Elems[6].Elems {
			want = append(want, string(category.Bytes))
		}
		got := s.Categories()
		if s.Name == "migrate" { // it connects to any address, so @write is not enough for it
			got = append(got, "@write")
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", s.FullName(), got, want)
		}
		compared++
	})
	if compared < 150 {
		t.Errorf("Redis knows %d of the commands only", compared)
	}
}

// shared are commands that Redis 7.0 has as well.
func shared(r *redis) (names []string) {
	each(func(s *command.Spec) {
		if s.Group != command.GroupKata && s.Name != "migrate" && len(r.do("COMMAND", "INFO", s.FullName()).Elems[0].Elems) > 0 {
			names = append(names, s.FullName())
		}
	})
	return names
}

// TestJudgesAsRedis draws users and commands, and compares what ACL SETUSER and ACL DRYRUN say.
func TestJudgesAsRedis(t *testing.T) {
	r, rng := newRedis(t), rand.New(rand.NewPCG(require.Seed(t), 0))
	names := shared(r)
	// The reference server has no modules. TestStoredRulesApplyToJSON and TestPrefixes cover their categories.
	categories := slices.DeleteFunc(slices.Clone(access.Categories), func(name string) bool { return name == "json" || name == "search" || name == "bloom" })
	pick := func(list ...string) string { return list[rng.IntN(len(list))] }
	rule := func() string {
		switch rng.IntN(12) {
		case 0:
			return pick("allkeys", "resetkeys", "allchannels", "resetchannels", "allcommands", "nocommands", "+@all", "-@all", "~*", "", "RESET")
		case 1, 2:
			return pick("+@", "-@") + pick(categories...)
		case 3, 4, 5:
			return pick("+", "-") + pick(names...)
		case 6:
			return pick("+select|0", "+select|1", "+get|a", "+config|get|x", "-get|a", "+nope", "-nope", "+@nope", "+get|", "+config|nope", "%", "%Q~a", "%RR~a", "x", "~a b")
		case 7:
			return "(" + pick("~a*", "%R~b", "~*") + " " + pick("+get", "+@read", "+@all -get") + ")"
		default:
			return pick("~", "%R~", "%W~", "%RW~", "%wr~") + pick("a", "a*", "b?", "[ab]", "k*", "*")
		}
	}
	for range 300 {
		modifiers := make([]string, 1+rng.IntN(6))
		for i := range modifiers {
			modifiers[i] = rule()
		}
		r.do("ACL", "DELUSER", "u")
		told := r.do(append([]string{"ACL", "SETUSER", "u"}, modifiers...)...)
		u, err := access.New("u").With(words(modifiers...))
		if (err == nil) != (string(told.Bytes) == "OK") || err != nil && "ERR "+err.Error() != string(told.Bytes) {
			t.Fatalf("%q: got %v, want %s", modifiers, err, told.Bytes)
		}
		if err != nil {
			continue
		}
		if again := access.Compile(u.Record()); again.String() != u.String() {
			t.Fatalf("%q: read back as %s", modifiers, again)
		}
		for range 40 {
			args := drawCommand(rng, names)
			spec, refusal := command.Resolve(words(args...))
			if refusal != nil || spec.Name == "pfmerge" && len(args) == 2 { // with one key Redis 7.0 looks at none
				continue
			}
			for _, u := range []*access.User{u, access.Compile(u.Record())} {
				v := u.Check(spec, words(args...))
				told := string(r.do(append([]string{"ACL", "DRYRUN", "u"}, args...)...).Bytes)
				if strings.HasPrefix(told, "ERR") { // 7.0 has another number of arguments
					continue
				}
				if got := outcome(v); !strings.Contains(told, got) {
					t.Fatalf("%q may execute %q: got %q, want %q; rules are %s", modifiers, args, got, told, u)
				}
			}
		}
	}
}

// outcome is what is alike in the sentences of Redis 7.0 and 7.2.
func outcome(v access.Decision) string {
	switch v.Reason {
	case access.DeniedCommand:
		return fmt.Sprintf("permissions to run the '%s' command", v.Object)
	case access.DeniedKey:
		return fmt.Sprintf("permissions to access the '%s' key", v.Object)
	case access.DeniedChannel:
		return fmt.Sprintf("permissions to access the '%s' channel", v.Object)
	}
	return "OK"
}

// drawCommand returns a command with as many arguments as it needs, or a few more.
func drawCommand(rng *rand.Rand, names []string) []string {
	args := strings.Split(names[rng.IntN(len(names))], "|")
	spec, _ := command.Lookup([]byte(args[0]))
	if len(args) > 1 {
		spec, _ = spec.Subcommand([]byte(args[1]))
	}
	least := max(spec.Arity, -spec.Arity)
	if spec.Arity < 0 {
		least += rng.IntN(3) * max(spec.Step, 1)
	}
	for len(args) < least {
		args = append(args, []string{"a", "ab", "b", "bc", "k1", "0", "get", "set"}[rng.IntN(8)])
	}
	return args
}
