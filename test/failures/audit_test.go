package failures

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/test/harness"
)

// haunt puts a record into the state of a stopped node that nobody has written: a deletion that its disk has lost, say. The
// engine finds nothing wrong with that. The form of keys and records is that of docs/formats.md.
func haunt(t *testing.T, n *localcluster.Node, key, value string) {
	t.Helper()
	e, err := pebble.Open(filepath.Join(n.Data, "state"), pebble.Options{Fatal: func(err error) { t.Error(err) }})
	if err != nil {
		t.Fatal(err)
	}
	at := binary.BigEndian.AppendUint16([]byte{'k'}, uint16(slot.Of([]byte(key))))
	record := append([]byte{0x10, 0}, make([]byte, 16)...) // a string that stays, of revision 0
	b := e.NewBatch()
	b.Set(append(at, key...), append(record, value...))
	if err := errors.Join(e.Commit(b), e.Flush(), e.Close()); err != nil {
		t.Fatal(err)
	}
}

// audited runs an audit of all shards and returns its exit code and the nodes whose replicas differ.
func audited(t *testing.T, n *localcluster.Node) (code int, differ []string) {
	t.Helper()
	r := harness.RunKatakv(t, "audit", "--json", "--addr", n.HTTP)
	var audits []adminapi.Audit
	if err := json.Unmarshal([]byte(r.Stdout), &audits); err != nil {
		t.Fatalf("%+v: %v", r, err)
	}
	for _, a := range audits {
		for _, replica := range a.Replicas {
			if replica.Differs {
				differ = append(differ, fmt.Sprintf("%v on %v", a.Shard, replica.Node))
			}
		}
	}
	return r.Code, differ
}

// TestDifferentReplicaIsRebuilt changes one replica behind its node's back. An audit finds it, and the cluster replaces it.
func TestDifferentReplicaIsRebuilt(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 2})
	key := slot.Range{First: 0, Last: 99}.Key("ghost")
	damaged := c.Nodes[2] // no audit before: the node would repeat it when it starts, and be found out too soon
	if err := damaged.Terminate(); err != nil {
		t.Fatal(err)
	}
	haunt(t, damaged, key, "boo")
	if err := damaged.Start(); err != nil {
		t.Fatal(err)
	}
	harness.WaitReady(t, c)
	wantEventual(t, damaged, key, "boo")

	code, differ := audited(t, c.Nodes[0])
	if want := "s1 on n3"; code != 1 || len(differ) != 1 || differ[0] != want {
		t.Fatalf("exit code %d, %v differ; want %s", code, differ, want)
	}
	harness.Eventually(t, func() error {
		harness.Settled(t, c.Nodes[0])
		if code, differ := audited(t, c.Nodes[0]); code != 0 {
			return fmt.Errorf("%v still differ", differ)
		}
		return nil
	})
	wantEventual(t, damaged, key, "")
	if s := harness.View(t, c.Nodes[0]).Shards[1]; len(s.Replicas) != 3 {
		t.Errorf("%v has %+v; want three replicas again", s.ID, s.Replicas)
	}
}

// wantEventual checks what the replica of a node itself says of a key; want "" means that it is missing.
func wantEventual(t *testing.T, n *localcluster.Node, key, want string) {
	t.Helper()
	conn := harness.Dial(t, n.Plain)
	defer conn.Close()
	harness.Do(t, conn, "KATA", "CONSISTENCY", "eventual")
	if value := harness.Do(t, conn, "GET", key); value.IsNull() != (want == "") || value.Text() != want {
		t.Errorf("GET %s at node %d: got %v, want %q", key, n.ID, value, want)
	}
}
