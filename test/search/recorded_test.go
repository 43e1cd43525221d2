package search

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// recording is a line of search-replies.ndjson.xz, in which the valkey-search contributors have recorded Redis Stack.
// It begins a dataset, or has a command and its reply.
type recording struct {
	Dataset string
	Setup   [][]string
	Group   string
	Command []string
	Reply   json.RawMessage
	Error   bool
}

func readRecordings(t *testing.T) (all []recording) {
	path := require.SharedData(t, "search-replies.ndjson.xz")
	data, err := exec.CommandContext(t.Context(), require.Tool(t, "xz"), "-dc", path).Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(data) {
		var r recording
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatal(err)
		}
		all = append(all, r)
	}
	return all
}

func (r *recording) isAggregate() bool { return strings.EqualFold(r.Command[0], "ft.aggregate") }

func (r *recording) has(option string) bool {
	return slices.ContainsFunc(r.Command, func(arg string) bool { return strings.EqualFold(arg, option) })
}

func (r *recording) kind() string {
	switch {
	case r.Error:
		return "errors"
	case strings.Contains(r.Command[2], "KNN"):
		return "vectors"
	case r.isAggregate():
		return "aggregates"
	case strings.HasPrefix(r.Group, "text_"):
		return "text"
	}
	return "filters"
}

// TestRecordedReplies replays the recordings in database 1, which is one shard, and in database 0, which has twelve.
func TestRecordedReplies(t *testing.T) {
	require.Integration(t)
	all := readRecordings(t)
	c := harness.Start(t, localcluster.Options{Nodes: 1, Replicas: 1, Shards: 12})
	for database, name := range []string{"twelve shards", "one shard"} {
		t.Run(name, func(t *testing.T) {
			conn := harness.Dial(t, c.Nodes[0].Plain)
			harness.Do(t, conn, "SELECT", database)
			replay(t, conn, all)
		})
	}
}

func replay(t *testing.T, conn *client.Conn, all []recording) {
	sent, equal, differences, dataset := map[string]int{}, map[string]int{}, map[string]int{}, ""
	for i, r := range all {
		if r.Dataset != "" {
			dataset = r.Dataset
			harness.Do(t, conn, "FLUSHDB")
			for _, args := range r.Setup {
				harness.Do(t, conn, recordedArgs(args)...)
			}
			continue
		}
		kind := r.kind()
		if kind != "vectors" && kind != "filters" && i%harness.Sized(7, 1) != 0 {
			continue
		}
		reply, err := conn.Do(t.Context(), recordedArgs(r.Command)...)
		if conn.Err() != nil {
			t.Fatalf("%q: %v", r.Command, err)
		}
		var want any
		if !r.Error && json.Unmarshal(r.Reply, &want) != nil {
			t.Fatalf("%q has no valid reply", r.Command)
		}
		sent[kind]++
		if got := asRecorded(reply); r.Error == (err != nil) && (r.Error || r.sameReply(got.([]any), want.([]any))) {
			equal[kind]++
		} else if err == nil && !r.Error && strings.Contains(fmt.Sprintf("%s", r.Command), "/") &&
			r.sameReply(withoutInfinities(got.([]any)), withoutInfinities(want.([]any))) {
			differences["division by zero"]++ // Redis Stack answered nan, and Redis 8 answers an infinity
		} else if differences[kind+"/"+r.Group]++; differences[kind+"/"+r.Group] <= 2 && !r.Error {
			t.Logf("%s: %q: %v\n got %.600s\nwant %.600s", dataset, r.Command, err, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	t.Logf("differences: %v", differences)
	for _, kind := range []string{"text", "filters", "aggregates", "vectors", "errors"} {
		t.Logf("%s: %d of %d equal", kind, equal[kind], sent[kind])
		if kind != "errors" && (sent[kind] == 0 || equal[kind]*100 < sent[kind]*99) {
			t.Errorf("%s: fewer than 99%% of the replies are equal", kind)
		}
	}
}

// recordedArgs decodes arguments whose bytes are written as Latin-1.
func recordedArgs(recorded []string) (args []any) {
	for _, text := range recorded {
		arg := []byte{}
		for _, r := range text {
			arg = append(arg, byte(r))
		}
		args = append(args, arg)
	}
	return args
}

// asRecorded converts a reply to the form of a decoded recording.
func asRecorded(v client.Value) any {
	switch v.Kind {
	case client.KindNull:
		return nil
	case client.KindArray:
		elements := make([]any, len(v.Elems))
		for i := range elements {
			elements[i] = asRecorded(v.Elems[i])
		}
		return elements
	}
	var text strings.Builder
	for _, b := range []byte(v.Text()) {
		text.WriteRune(rune(b))
	}
	return text.String()
}

// sameReply ignores the order of fields, that of rows without SORTBY, and the leading integer of an aggregation.
func (r *recording) sameReply(got, want []any) bool {
	switch {
	case !r.isAggregate() && !sameRecordedValue(got[0], want[0]):
		return false
	case r.has("sortby"):
		return slices.EqualFunc(recordedRows(got), recordedRows(want), sameRecordedRow)
	}
	return sameInAnyOrder(recordedRows(got), recordedRows(want), sameRecordedRow)
}

// recordedRows returns the fields of each result. Its key and sort key are fields 0 and 1.
func recordedRows(reply []any) (rows []map[any]any) {
	row := map[any]any{}
	for _, element := range reply[1:] {
		fields, ok := element.([]any)
		if !ok {
			row[len(row)] = element
			continue
		}
		for pair := range slices.Chunk(fields, 2) {
			row[pair[0]] = pair[1]
		}
		row[-1] = len(fields) // reveals a repeated field
		rows, row = append(rows, row), map[any]any{}
	}
	return append(rows, row)
}

func sameRecordedRow(a, b map[any]any) bool { return maps.EqualFunc(a, b, sameRecordedValue) }

// sameRecordedValue ignores the order of TOLIST, rounding, and the sign of NaN, which depends on the CPU.
func sameRecordedValue(a, b any) bool {
	if list, ok := a.([]any); ok {
		other, ok := b.([]any)
		return ok && sameInAnyOrder(list, other, sameRecordedValue)
	}
	if a == b || a == "nan" && b == "-nan" {
		return true
	}
	x, errX := strconv.ParseFloat(fmt.Sprint(a), 64)
	y, errY := strconv.ParseFloat(fmt.Sprint(b), 64)
	return errX == nil && errY == nil && (x == y || math.Abs(x-y)/max(1, math.Abs(y)) < 1e-6)
}

func sameInAnyOrder[T any](a, b []T, same func(T, T) bool) bool {
	b = slices.Clone(b)
	for _, x := range a {
		at := slices.IndexFunc(b, func(y T) bool { return same(x, y) })
		if at < 0 {
			return false
		}
		b = slices.Delete(b, at, at+1)
	}
	return len(b) == 0
}

// withoutInfinities returns a copy of a reply with nan in place of each infinity.
func withoutInfinities(reply []any) []any {
	reply = slices.Clone(reply)
	for i, element := range reply {
		if nested, ok := element.([]any); ok {
			reply[i] = withoutInfinities(nested)
		} else if element == "inf" || element == "-inf" {
			reply[i] = "nan"
		}
	}
	return reply
}
