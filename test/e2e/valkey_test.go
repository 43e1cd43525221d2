package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestSameAsValkey compares the commands and options that Redis does not have.
func TestSameAsValkey(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 4})
	text := `SET a 1; DELIFEQ a 2; DELIFEQ a 1; DELIFEQ a 1; ZADD z 1 a 2 b; DELIFEQ z 1; ZSCAN z 0 NOSCORES MATCH b;
		HSETEX h XX FIELDS 1 f 1; HSETEX h NX FIELDS 1 f 2; HSETEX h NX FIELDS 1 f 3; HSETEX h XX FNX FIELDS 1 g 4; HMGET h f g;
		HSETEX h NX XX FIELDS 1 f 5; CLIENT CAPA redirect other; SCRIPT SHOW x; SCRIPT LOAD return(1); EVAL return(2) 0;
		SCRIPT SHOW ` + strings.ToUpper(lualib.Hash([]byte("return(1)"))) + `; SCRIPT SHOW ` + lualib.Hash([]byte("return(2)")) + `;
		SCRIPT EXISTS ` + strings.ToUpper(lualib.Hash([]byte("return(1)"))) + `;
		GEOSEARCH z BYPOLYGON 2 0 0 0 5; GEOSEARCH z BYPOLYGON x 0 0 0 5; GEOSEARCH z BYPOLYGON 3 0 0 0 5 200 0;
		GEOSEARCH z FROMMEMBER a BYPOLYGON 3 0 0 0 5 4 0; GEOSEARCH z BYPOLYGON 3 0 0 0 5 4 0 BYRADIUS 1 M;
		COMMANDLOG LEN x; COMMANDLOG GET -2 slow; CONFIG GET commandlog-reply-larger-than;
		CONFIG SET commandlog-request-larger-than 900 commandlog-reply-larger-than 900 commandlog-large-reply-max-len 2;
		SET large ` + strings.Repeat("x", 1000) + `; GET large; GET large; GET large; COMMANDLOG GET -1 large-request;
		COMMANDLOG GET -1 LARGE-REPLY; COMMANDLOG RESET large-reply; COMMANDLOG LEN large-reply; COMMANDLOG LEN large-request; GEOADD g`
	rng := rand.New(rand.NewPCG(1, 0))
	position := func() string { return fmt.Sprintf(" %.4f %.4f", rng.Float64()*8-4, 42+rng.Float64()*8) }
	for i := range 300 {
		text += fmt.Sprint(position(), " m", i)
	}
	for i := range 40 {
		polygon := fmt.Sprint(" g BYPOLYGON ", 3+i%5)
		for range 3 + i%5 {
			polygon += position()
		}
		text += "; GEOSEARCH" + polygon + " ASC WITHDIST; GEOSEARCHSTORE to" + polygon + " COUNT 5; ZRANGE to 0 -1"
	}
	compareCommands(t, c.Nodes[0].Plain, require.Valkey(t), text)
}

func TestSlotStatsAsInValkey(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 4})
	valkey := require.Valkey(t, "--cluster-enabled", "yes", "--cluster-port", require.FreePort(t))
	conn := harness.Dial(t, valkey)
	harness.Do(t, conn, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
	harness.Eventually(t, func() error {
		_, err := conn.Do(t.Context(), "DEL", "a")
		return err
	})
	text := "MSET {a}1 1 {a}2 2; SADD b x y z; SET c 1; SET d 1"
	for _, query := range []string{
		"SLOTSRANGE 3290 4100", "SLOTSRANGE 16383 16383", "SLOTSRANGE 2 1", "SLOTSRANGE 0 16384", "SLOTSRANGE 0",
		"ORDERBY key-count LIMIT 6", "ORDERBY KEY-COUNT ASC LIMIT 2", "ORDERBY key-count LIMIT 0", "ORDERBY key-count ASC DESC",
		"ORDERBY key-count x", "ORDERBY cpu-usec",
	} {
		text += "; CLUSTER SLOT-STATS " + query
	}
	compareCommands(t, c.Nodes[0].Cluster, valkey, text)
}

// timesAndAddresses match what differs between the command logs of two servers.
var timesAndAddresses = regexp.MustCompile(`:\d{10}\r|\$\d+\r\n127\.0\.0\.1:\d+`)

// compareCommands sends commands, separated by semicolons, to both servers and compares the answers.
func compareCommands(t *testing.T, store, reference, text string) {
	t.Helper()
	var calls []call
	for line := range strings.SplitSeq(text, ";") {
		calls = append(calls, call{args: strings.Fields(line)})
	}
	d := &differential{protocol: resp.Protocol3, mode: singly}
	got := d.talk(t, store, calls)
	for i, want := range d.talk(t, reference, calls) {
		if timesAndAddresses.ReplaceAllString(got[i], "") != timesAndAddresses.ReplaceAllString(want, "") {
			t.Errorf("%.40q: got %.300q, want %.300q", calls[i].args, got[i], want)
		}
	}
}

// TestCommandDocs requires that every command and option in the COMMAND DOCS of Redis and Valkey is in ours, or stands in a
// table of docs/reference/commands.md that gives a reason.
func TestCommandDocs(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	page, err := os.ReadFile("../../docs/reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	_, tables, _ := strings.Cut(string(page), "## Refused")
	tables, _, _ = strings.Cut(tables, "## KATA JOURNEY")
	refused, options, _ := strings.Cut(tables, "## Unsupported options")
	listed := func(table string, words ...string) bool {
		return slices.ContainsFunc(strings.Split(table, "\n"), func(row string) bool {
			subject := row[:max(strings.LastIndex(row, " | "), 0)] // without the reason
			return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(subject, "`"+word+"`") })
		})
	}
	ours, conn := commandDocs(t, c.Nodes[0].Plain, "name"), harness.Dial(t, c.Nodes[0].Plain)
	for _, addr := range []string{require.LatestRedis(t), require.Valkey(t)} {
		theirs := commandDocs(t, addr, "token")
		if !slices.Contains(theirs["CLIENT TRACKING"], "NOLOOP") {
			t.Fatalf("COMMAND DOCS was not understood: %v", theirs)
		}
		for name, tokens := range theirs {
			words, offered := ours[name]
			if listed(refused, name) || listed(refused, strings.Fields(name)[0]) {
				continue
			}
			if !offered {
				t.Errorf("%s is neither implemented nor listed", name)
			}
			for _, token := range tokens {
				if offered && !slices.Contains(words, token) && !listed(options, name, token) {
					t.Errorf("option %s of %s is neither implemented nor listed", token, name)
				}
			}
		}
	}
	for name, want := range map[string]string{"ARSET": "the array type", "vadd": "vector sets", "CF.ADD": "time series", "FT.SUGADD": "spell checking, suggestions"} {
		for _, args := range [][]any{{name, "key"}, {"EVAL", "return redis.call(ARGV[1])", 0, name}} {
			if _, err := conn.Do(t.Context(), args...); err == nil || !strings.Contains(err.Error(), "does not support "+want) {
				t.Errorf("%v: got %v", args, err)
			}
		}
	}
}

// commandDocs returns, for each command and subcommand of a server, the words in one field of its arguments.
func commandDocs(t *testing.T, addr, field string) map[string][]string {
	t.Helper()
	words := map[string][]string{}
	var addCommands func(commands []client.Value)
	var addFields func(name string, fields []client.Value)
	addCommands = func(commands []client.Value) {
		for pair := range slices.Chunk(commands, 2) {
			name := strings.ToUpper(strings.ReplaceAll(pair[0].Text(), "|", " "))
			words[name] = nil
			addFields(name, pair[1].Elems)
		}
	}
	addFields = func(name string, fields []client.Value) {
		for pair := range slices.Chunk(fields, 2) {
			switch pair[0].Text() {
			case field:
				isMark := func(r rune) bool { return strings.ContainsRune(` []<>|"`, r) }
				words[name] = append(words[name], strings.FieldsFunc(pair[1].Text(), isMark)...)
			case "subcommands":
				addCommands(pair[1].Elems)
			case "arguments":
				for _, argument := range pair[1].Elems {
					addFields(name, argument.Elems)
				}
			}
		}
	}
	addCommands(harness.Do(t, harness.Dial(t, addr), "COMMAND", "DOCS").Elems)
	return words
}
