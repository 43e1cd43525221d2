package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// asRecorded returns a reply as encoding/json decodes it from the recording, which has bytes as Latin-1.
func asRecorded(v client.Value) any {
	switch v.Kind {
	case client.KindNull:
		return nil
	case client.KindInt:
		return float64(v.Int)
	case client.KindError:
		return map[string]any{"error": strings.TrimPrefix(v.Text(), "ERR ")}
	case client.KindArray:
		elements := []any{}
		for _, element := range v.Elems {
			elements = append(elements, asRecorded(element))
		}
		return elements
	}
	var text []rune
	for _, b := range v.Bytes {
		text = append(text, rune(b))
	}
	return string(text)
}

func TestFiltersAsRecorded(t *testing.T) {
	path := require.SharedData(t, "bloom-replies.ndjson.xz")
	data, err := exec.CommandContext(t.Context(), require.Tool(t, "xz"), "-dc", path).Output()
	check(t, err)
	conn := harness.Dial(t, adopt(t, t.TempDir(), "KATAKV_SYNC=everysec", "KATAKV_REQUEST_TIMEOUT=1m").addr)
	for line := range bytes.Lines(data) {
		var recorded struct {
			Command []string
			Reply   any
			Error   string
		}
		check(t, json.Unmarshal(line, &recorded))
		var args []any
		for _, text := range recorded.Command {
			arg := []byte{}
			for _, r := range text {
				arg = append(arg, byte(r))
			}
			args = append(args, arg)
		}
		got, err := conn.Do(t.Context(), args...)
		if refusal, ok := errors.AsType[*client.ReplyError](err); ok {
			got = client.Value{Kind: client.KindError, Bytes: []byte(refusal.Text)}
		} else {
			check(t, err)
		}
		if recorded.Error != "" {
			recorded.Reply = map[string]any{"error": recorded.Error}
		}
		if !reflect.DeepEqual(asRecorded(got), recorded.Reply) {
			t.Fatalf("%.20q:\n got %#.200v\nwant %#.200v", recorded.Command, asRecorded(got), recorded.Reply)
		}
		if recorded.Command[0] == "RESTORE" {
			wantSamePayload(t, harness.Do(t, conn, "DUMP", args[1]).Bytes, args[3].([]byte))
		}
	}
}

// wantSamePayload compares one of our DUMP payloads with Redis's, byte for byte unless that is compressed.
func wantSamePayload(t *testing.T, got, redis []byte) {
	t.Helper()
	const trailerBytes = 10
	if len(got) == len(redis) && !bytes.Equal(got[:len(got)-trailerBytes], redis[:len(redis)-trailerBytes]) {
		t.Errorf("got the payload %x, want %x", got, redis)
	}
	v, err := dump.Parse(redis)
	if err != nil || !bytes.Equal(got, dump.Encode(&v)) {
		t.Errorf("got the payload %x, want the value of %x: %v", got, redis, err)
	}
}

// valuesIn returns the values of an RDB file by their keys, in a canonical encoding.
func valuesIn(t *testing.T, path string) map[string]string {
	t.Helper()
	data, err := os.ReadFile(path)
	check(t, err)
	in, err := rdb.NewReader(bytes.NewReader(data), math.MaxInt32)
	check(t, err)
	values := map[string]string{}
	for {
		record, err := in.Next()
		if errors.Is(err, io.EOF) {
			return values
		}
		check(t, err)
		if record.Key != nil {
			values[string(record.Key)] = string(dump.Encode(&record.Value))
		}
	}
}

func TestFiltersOfRecordedVolume(t *testing.T) {
	archive := require.SharedData(t, "bloom-volume.tar.xz")
	for _, appendOnly := range []string{"no", "yes"} {
		dir := t.TempDir()
		check(t, exec.CommandContext(t.Context(), require.Tool(t, "tar"), "-xf", archive, "-C", dir, "--strip-components=1").Run())
		snapshot := filepath.Join(dir, "dump.rdb")
		want := valuesIn(t, snapshot)
		if appendOnly == "yes" {
			check(t, os.Remove(snapshot))
		}
		conn := harness.Dial(t, adopt(t, dir, "--appendonly", appendOnly).addr)
		harness.Do(t, conn, "SET", "saved", "here")
		harness.Do(t, conn, "SAVE")
		want["saved"] = string(rdb.NewString([]byte("here")).Payload())
		if got := valuesIn(t, snapshot); len(want) != 182 || !maps.Equal(got, want) {
			t.Errorf("appendonly %s: the snapshot has %d keys and differs from Redis's, with %d", appendOnly, len(got), len(want))
		}
	}
}
