package access_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestSavedRules allows and denies every command and category of a server, and applies the lines that it would save.
func TestSavedRules(t *testing.T) {
	for name, start := range map[string]func(testing.TB, ...string) string{
		"Redis": require.Redis, "latest Redis": require.LatestRedis, "Valkey": require.Valkey,
	} {
		t.Run(name, func(t *testing.T) {
			r := dialRedis(t, start(t))
			var names []string
			for _, name := range r.do("COMMAND", "LIST").Elems {
				names = append(names, string(name.Bytes))
			}
			for _, name := range r.do("ACL", "CAT").Elems {
				names = append(names, "@"+string(name.Bytes))
			}
			for _, name := range names {
				r.do("ACL", "SETUSER", name, "on", ">secret", "~*", "+"+name, "(%R~a* &b +@all -"+name+")")
			}
			lines := r.do("ACL", "LIST").Elems
			if len(lines) != len(names)+1 || len(names) < 300 {
				t.Fatalf("got %d users for %d names", len(lines), len(names))
			}
			for _, line := range lines {
				u, err := access.New("u").With(words(strings.Fields(string(line.Bytes))[2:]...))
				if err != nil {
					t.Error(err)
				} else if stored := access.Compile(u.Record()); stored.String() != u.String() {
					t.Errorf("%s is read back as %s", u, stored)
				}
			}
		})
	}
}

func TestRulesForAbsentCommands(t *testing.T) {
	get := words("GET", "k")
	spec, _ := command.Lookup(get[0])
	for rules, allowed := range map[string]bool{
		"+@all -@json -ft.config|set -pfdebug -host:": true,
		"-@all +@search +json.get +_ft.debug +post":   false,
	} {
		u, err := access.New("u").With(words(strings.Fields("~* " + rules)...))
		if err != nil {
			t.Fatal(err)
		}
		u = access.Compile(u.Record())
		if own, _ := u.Rules(); own.Commands != rules {
			t.Errorf("%s is stored as %s", rules, own.Commands)
		}
		if got := outcome(u.Check(spec, get)); (got == "OK") != allowed {
			t.Errorf("%s: GET gets %q", rules, got)
		}
	}
	for rule, want := range map[string]string{
		"db=0,1": "per-database", "resetdbs": "per-database", "+replconff": "Unknown", "-@arrays": "Unknown",
		"+json.get +@all": "Unknown", // stored rules are separated by spaces
	} {
		if _, err := access.New("u").With(words(rule)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", rule, err, want)
		}
	}
}
