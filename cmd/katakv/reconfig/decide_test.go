package reconfig_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/reconfig"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/placement"
	_ "github.com/katakv/katakv/internal/store/command/catalog"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// parse reads items that are separated by commas: "single", a number for maxmemory, or a user with more rules.
func parse(t *testing.T, text string) (c reconfig.Configuration) {
	t.Helper()
	for item := range strings.SplitSeq(text, ", ") {
		if limit, err := strconv.ParseInt(item, 10, 64); err == nil {
			c.Directives = append(c.Directives, reconfig.Directive{
				Name: "maxmemory", Value: item, Change: placement.Change{
					SetMaxBytes: &placement.SetMaxBytes{Database: placement.AllDatabases, MaxBytes: limit},
				},
			})
		} else if item == "single" {
			c.PasswordOnly = true
		} else {
			name, rules, _ := strings.Cut(item, " ")
			user, err := access.New(name).With(bytes.Fields([]byte("on ~* &* +@all " + rules)))
			must(t, err)
			c.Users = append(c.Users, user)
		}
	}
	return c
}

func newCluster(t *testing.T) *placement.Map {
	t.Helper()
	nodes := []placement.Node{{FeatureLevel: katakv.MaxFeatureLevel, Addresses: placement.Addresses{Peer: "a:1"}}}
	m, err := placement.Bootstrap(1, nodes, 1, placement.Settings{Replicas: 1})
	must(t, err)
	return m
}

// Each line is a start: "NODE: configuration => [applied] [ignored]". Nodes a and b are founders, and j has joined.
var histories = map[string]string{
	"a rolling restart changes the password": `
		a: default >old, 1 => [password of default maxmemory] []
		b: default >old, 1 => [] []
		a: default >new, 1 => [password of default] []
		b: default >old, 1 => [] [password of default]
		b: default >old, 2 => [maxmemory] [password of default]
		b: default >old -get, app >x, 2 => [permissions of default user app] [password of default]
		b: default >new -get, app >x, 2 => [] []
		a: default >new, 1 => [] [user app permissions of default maxmemory]`,
	"a late founder applies nothing": `
		a: default nopass, 1 => [maxmemory] []
		b: default nopass, 2 => [] [maxmemory]`,
	"a joiner applies only later changes": `
		a: default >new, 1 => [password of default maxmemory] []
		j: default nopass, app >x, 2 => [] [password of default user app maxmemory]
		j: default nopass, app >x, 3 => [maxmemory] [password of default user app]`,
	"a stricter node waits": `
		j: default >secret => refused
		j: single, default >secret => refused
		a: default nopass => [] []
		b: default >secret => refused
		j: default off => refused
		a: default >other => [password of default] []
		j: default >secret => [] [password of default]`,
	"a deleted user stays deleted": `
		a: default nopass, app >x => [user app] []
		b: default nopass, app >x => [] []
		a: default nopass => [user app] []
		b: default nopass, app >x -get => [] [user app]
		b: default nopass, app >y -get => [user app] []`,
	"the order of passwords is no change": `
		a: default >x >y => [password of default] []
		b: default >x >y => [] []
		a: default >z => [password of default] []
		b: default >y >x => [] [password of default]`,
	"serve changes only the password": `
		a: default >old -get, app >x => [password of default permissions of default user app] []
		j: single, default >old => [] []
		j: single, default >new => [password of default] []
		j: single => [] []
		j: default nopass -get, app >x => [] [password of default]
		a: default >new -get, app >x => [] []`,
}

func TestDecide(t *testing.T) {
	for name, history := range histories {
		t.Run(name, func(t *testing.T) {
			m, records := newCluster(t), map[string]*reconfig.Record{}
			for line := range strings.Lines(strings.TrimSpace(history)) {
				node, rest, _ := strings.Cut(strings.TrimSpace(line), ": ")
				text, want, _ := strings.Cut(rest, " => ")
				c := parse(t, text)
				d, err := c.Decide(m, &placement.Node{Token: strings.Trim(node, "ab")}, records[node], line)
				if want == "refused" && errors.Is(err, reconfig.ErrOpenCluster) {
					continue
				}
				must(t, err)
				if got := fmt.Sprint(d.Applied, d.Ignored); got != want {
					t.Fatalf("%s got %s", line, got)
				}
				next, err := m.Apply(d.Change(make([]byte, placement.TokenKeyBytes)))
				if records[node] = d.Record; !errors.Is(err, placement.ErrNoChange) {
					must(t, err)
					m = next
				}
			}
		})
	}
}

func TestStandbyDefersUsers(t *testing.T) {
	m, before, now := newCluster(t), parse(t, "default >old"), parse(t, "default >new")
	record := before.Record("salt")
	for want, follow := range []string{"http://primary", ""} {
		m.Settings.Follow = follow
		d, err := now.Decide(m, &m.Nodes[0], record, "")
		must(t, err)
		if record = d.Record; len(d.Applied) != want {
			t.Errorf("following %q: applied %v, want %d items", follow, d.Applied, want)
		}
	}
}

func TestRecordHidesPasswords(t *testing.T) {
	c := parse(t, "default >secret")
	text, err := json.Marshal(c.Record("salt"))
	must(t, err)
	if strings.Contains(string(text), "secret") || strings.Contains(string(text), access.Hash([]byte("secret"))) ||
		fmt.Sprint(c.Record("salt").Users) == fmt.Sprint(c.Record("pepper").Users) {
		t.Errorf("the record has the password or an unsalted hash: %s", text)
	}
}
