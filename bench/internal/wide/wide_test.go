package wide

import (
	"io"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/bench/internal/servers"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestScriptsAreExpanded(t *testing.T) {
	at := place{input: input{batch: 2}, prefix: "p:", key: 7, first: 4}
	var got []string
	for _, args := range at.commands("ZADD $a <$i $m> CH; <INCR $i>; JSON.GET $c $$.x; ") {
		got = append(got, strings.Join(args, " "))
	}
	want := []string{"ZADD p:7:a 4 member:0000004 5 member:0000005 CH", "INCR 4", "INCR 5", "JSON.GET p:7:0:c $.x"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTablesNameOnlyCommands(t *testing.T) {
	names := map[string]bool{}
	for _, container := range command.All() {
		for _, s := range append([]*command.Spec{container}, container.Subcommands...) {
			names[s.FullName()] = true
		}
	}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(scripts)), maps.Keys(omitted)) {
		if !names[name] {
			t.Errorf("%s is not in the command table", name)
		}
	}
}

func TestReportPutsTheWorstGapFirst(t *testing.T) {
	rates := func(name string, perSecond ...float64) result {
		r := result{name: name}
		for _, rate := range perSecond {
			r.samples = append(r.samples, []sample{{rate, rate / 10}})
		}
		return r
	}
	got := report([]string{"new", "peer"}, []result{rates("own", 5, math.NaN()), rates("fast", 20, 10), rates("slow", 1, 20)})
	for _, want := range []string{
		"| slow | 1; 0.1 | 20; 2.0 | 0.050 |\n| fast | 20; 2.0 | 10; 1.0 | 2.000 |\n| own | 5; 0.5 | - | - |\n",
		"| new | peer | 2 | 2.00x | 0.05 to 2.00 | 1 | 0.050x: slow |\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in:\n%s", want, got)
		}
	}
}

// A new command fails here if its required arguments make no valid call: add it to scripts.
func TestNoRowIsRefused(t *testing.T) {
	require.Integration(t)
	options := Options{
		Servers: []string{require.Binary(t)}, Rows: "large|katakv", Dir: t.TempDir(), Prefix: "test:", Scale: 0.01, Rounds: 1,
		Peers: servers.Peers{Redis: require.InstalledServer(t, "redis")},
	}
	err := Run(t.Context(), options, io.Discard, io.Discard)
	if err != nil {
		t.Error(err)
	}
}

func TestOnlyPrimariesThatWriteAwaitTheirReplicas(t *testing.T) {
	// The slots of b, c and a are 3300, 7365 and 15495.
	got := byPrimary([][]string{{"SET", "a", "1"}, {"GET", "b"}, {"EVAL", "return 1", "1", "c"}, {"GET", "a"}})
	want := [][][]string{
		{{"GET", "b"}},
		{{"EVAL", "return 1", "1", "c"}, {"WAIT", "1", "0"}, {"WAITAOF", "1", "1", "0"}},
		{{"SET", "a", "1"}, {"GET", "a"}, {"WAIT", "1", "0"}, {"WAITAOF", "1", "1", "0"}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRedisClusterRunsTheRowsWithOneSlotPerCommand(t *testing.T) {
	require.Integration(t)
	options := Options{
		Servers: []string{"redis-cluster"}, Peers: servers.Peers{Redis: require.InstalledServer(t, "redis")},
		Rows: "^(SET|HGET|EVALSHA|RESTORE|MSET|DBSIZE), mixed", Dir: t.TempDir(), Prefix: "test:", Scale: 1, Rounds: 1,
	}
	var out strings.Builder
	err := Run(t.Context(), options, &out, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	for name, runs := range map[string]bool{
		"SET": true, "HGET": true, "EVALSHA": true, "RESTORE": true, "MSET": false, "DBSIZE": false,
	} {
		hasDash := strings.Contains(out.String(), "| "+name+", mixed | - |")
		if hasDash == runs {
			t.Errorf("%s: got a dash: %t, want %t, in:\n%s", name, hasDash, !runs, &out)
		}
	}
}
