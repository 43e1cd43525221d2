package redisconf

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/manual"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestDocumentation(t *testing.T) {
	var page strings.Builder
	for _, section := range []struct {
		class   class
		heading string
	}{
		{honored, "### Honored\n\n| Directives | Notes |"},
		{irrelevant, "### Ignored\n\n| Directives | Reason |"},
		{unsupported, "### Unsupported\n\n| Directives | Alternative |"},
	} {
		fmt.Fprintf(&page, "\n%s\n| --- | --- |\n", section.heading)
		var names []string
		rows := slices.DeleteFunc(slices.Clone(table), func(d directive) bool { return d.class != section.class })
		for i, row := range rows {
			names = append(names, strings.Fields(row.names)...)
			if i+1 == len(rows) || rows[i+1].note != row.note { // neighbors with the same note share a line
				fmt.Fprintf(&page, "| `%s` | %s |\n", strings.Join(names, "`, `"), row.note)
				names = nil
			}
		}
	}
	manual.Part(t, "../../../docs/reference/redis-server.md", "directives", page.String()+"\n")
}

func TestEachDirectiveHasOneCompleteRow(t *testing.T) {
	count := 0
	for _, row := range table {
		count += len(strings.Fields(row.names))
		if (row.value.set != nil) != (row.class == honored && row.names != "include") || row.class != honored && row.note == "" {
			t.Errorf("the row of %s is incomplete", row.names)
		}
	}
	if count != len(index) {
		t.Errorf("the table has %d names, but only %d different ones", count, len(index))
	}
}

// TestDirectivesOfRealServers loads every parameter that each server reports, with its default value.
func TestDirectivesOfRealServers(t *testing.T) {
	for name, start := range map[string]func(testing.TB, ...string) string{
		"redis 7": require.Redis, "redis 8": require.LatestRedis, "valkey": require.Valkey,
	} {
		t.Run(name, func(t *testing.T) {
			values := reportedBy(t, start(t))
			if len(values) < 150 {
				t.Fatalf("the server reports only %d parameters", len(values))
			}
			for name, value := range values {
				if name == "replicaof" || name == "slaveof" { // reported as empty, which is no valid argument
					value = "no one"
				}
				if _, err := Load([]string{"--" + name, value}, nil, Environment{}); err != nil {
					t.Errorf("%s %q: %v", name, value, err)
				}
			}
		})
	}
}

// TestOptionsAsInRedis gives the same unusual command lines to Redis and to Load.
func TestOptionsAsInRedis(t *testing.T) {
	for _, args := range [][]string{
		{"--requirepass", "--dashes"},
		{"--requirepass", `a "b" 'c' \x41 #d`},
		{`--requirepass "a b\x41\n"`},
		{`--requirepass 'it\'s'`},
		{"--save", "--requirepass", "x"},
		{"--requirepass", "x", "--RequirePass", ""},
		{"--save", "60 1", "--requirepass x", "--save"},
	} {
		c, err := Load(args, nil, Environment{})
		if err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		conn, err := client.Dial(t.Context(), require.LatestRedis(t, args...), client.Options{Password: c.Accounts.Password})
		if err != nil {
			t.Fatalf("%q: Redis refuses the password %q: %v", args, c.Accounts.Password, err)
		}
		reply, err := conn.Do(t.Context(), "CONFIG", "GET", "requirepass")
		if _ = conn.Close(); err != nil || reply.Elems[1].Text() != c.Accounts.Password {
			t.Errorf("%q: got the password %q, and Redis has %v, %v", args, c.Accounts.Password, reply, err)
		}
	}
}

func reportedBy(t *testing.T, address string) map[string]string {
	t.Helper()
	conn, err := client.Dial(t.Context(), address, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	reply, err := conn.Do(t.Context(), "CONFIG", "GET", "*")
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for pair := range slices.Chunk(reply.Elems, 2) {
		values[pair[0].Text()] = pair[1].Text()
	}
	return values
}
