package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/testbed/resptest"
)

// target is a fake node to load into, of a cluster or, if that is 0, of none, as a Redis server. It takes a number of writes.
type target struct {
	cluster katakv.ClusterID
	takes   int64
	written atomic.Int64
}

func (n *target) start(t *testing.T) (addr string) {
	answer := func(w *resp.Writer, args [][]byte) bool {
		switch {
		case string(args[0]) == "KATA" && n.cluster == 0:
			w.Error("ERR unknown command 'KATA'")
		case string(args[0]) == "KATA":
			w.BulkString((&session.Session{}).Token(n.cluster))
		case n.written.Load() == n.takes:
			w.Error("NOPERM for today")
		default:
			n.written.Add(1)
			w.SimpleString("OK")
		}
		return true
	}
	return resptest.Serve(t, func() resptest.Answer { return answer }).Addr().String()
}

// TestLoadGoesOnInTheSameCluster: what an interrupted load has written is in that cluster, and in no other that is loaded from
// the same file.
func TestLoadGoesOnInTheSameCluster(t *testing.T) {
	const lines = 100
	var records strings.Builder
	for i := range lines {
		fmt.Fprintf(&records, "{\"name\":\"k%d\"}\n", i)
	}
	tests := []struct {
		name          string
		first, second katakv.ClusterID
		refused       bool
	}{
		{"the same", 7, 7, false},
		{"another", 7, 8, true},
		{"a Redis server", 0, 0, false},
		{"a Redis server, then a cluster", 0, 8, true},
		{"a cluster, then a Redis server", 7, 0, true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "records")
			if err := os.WriteFile(file, []byte(records.String()), 0o600); err != nil {
				t.Fatal(err)
			}
			load := func(addr string, more ...string) (int, string) {
				var out bytes.Buffer
				args := append([]string{"load", file, "--key", "name", "--connections", "1", "--pipeline", "10", "--addr", addr}, more...)
				return run(t.Context(), args, strings.NewReader(""), &out, &out), out.String()
			}
			first, second := &target{cluster: test.first, takes: lines / 2}, &target{cluster: test.second, takes: lines}
			if code, out := load(first.start(t)); code != exitFailure || !strings.Contains(out, "run the command again to resume") {
				t.Fatalf("the load that is cut short: got exit code %d, %s", code, out)
			}
			addr := second.start(t)
			code, out := load(addr)
			if !test.refused {
				if got := second.written.Load(); code != exitOK || got != lines/2 {
					t.Errorf("got exit code %d and %d records, want the other half: %s", code, got, out)
				}
				return
			}
			if got := second.written.Load(); code != exitFailure || got != 0 || !strings.Contains(out, "--restart") {
				t.Errorf("got exit code %d and %d records: %s", code, got, out)
			}
			if code, out := load(addr, "--restart"); code != exitOK || second.written.Load() != lines {
				t.Errorf("from the beginning: got exit code %d and %d records: %s", code, second.written.Load(), out)
			}
		})
	}
}

// TestClusterPortIsNamed: a redirect alone says nothing to who has mistaken the port.
func TestClusterPortIsNamed(t *testing.T) {
	addr := resptest.Serve(t, func() resptest.Answer {
		return func(w *resp.Writer, _ [][]byte) bool {
			w.Error("MOVED 7629 127.0.0.1:7203")
			return true
		}
	}).Addr().String()
	for _, args := range [][]string{{"get", "k"}, {"put", "k", "v"}, {"incr", "k"}, {"del", "k"}} {
		var out bytes.Buffer
		if code := run(t.Context(), append(args, "--addr", addr), strings.NewReader(""), &out, &out); code != exitFailure ||
			!strings.Contains(out.String(), "name the plain port") {
			t.Errorf("%q: got exit code %d, %s", args, code, out.String())
		}
	}
}
