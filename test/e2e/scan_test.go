package e2e

import (
	"errors"
	"fmt"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestScanWhileShardsSplitAndLeadersDie scans again and again through one node, while shards are split and the other nodes are killed. Each
// scan finds every key.
func TestScanWhileShardsSplitAndLeadersDie(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Shards: 2})
	spread := &harness.Bulk{Count: 4000, ValueBytes: 10, Prefix: "key:", Seed: require.Seed(t)}
	tagged := &harness.Bulk{Count: 3000, ValueBytes: 10, Prefix: "{tag}", Seed: require.Seed(t)}
	spread.Write(t, c.Nodes...)
	tagged.Write(t, c.Nodes...)

	s := &scans{conn: harness.Dial(t, c.Nodes[0].Plain), keys: []*harness.Bulk{spread, tagged}, stop: make(chan struct{}), failed: make(chan error, 1)}
	go func() { s.failed <- s.run(t) }()
	for i, n := range c.Nodes[1:] {
		harness.Change(t, c, "split", fmt.Sprintf("s%d", i+1))
		if err := n.Restart(); err != nil { // with kill -9
			t.Error(err)
		}
		harness.Settled(t, n)
	}
	close(s.stop)
	if err := <-s.failed; err != nil {
		t.Fatal(err)
	}
	t.Logf("%d scans", s.done)

	conn := harness.Dial(t, c.Nodes[2].Plain)
	harness.Do(t, conn, "FLUSHALL")
	if got := harness.Do(t, harness.Dial(t, c.Nodes[1].Plain), "DBSIZE"); got.Int != 0 {
		t.Errorf("%d keys are left", got.Int)
	}
}

// scans are whole scans, one after the other.
type scans struct {
	conn   *client.Conn
	keys   []*harness.Bulk
	stop   chan struct{}
	failed chan error
	done   int
}

func (s *scans) run(t *testing.T) error {
	for {
		if err := s.scan(t); err != nil {
			return fmt.Errorf("scan %d: %w", s.done+1, err)
		}
		s.done++
		select {
		case <-s.stop:
			return nil
		default:
		}
	}
}

// scan wants every key.
func (s *scans) scan(t *testing.T) error {
	found := map[string]bool{}
	for cursor := "0"; ; {
		page, err := s.conn.Do(t.Context(), "SCAN", cursor, "COUNT", 50)
		var refused *client.ReplyError
		if errors.As(err, &refused) {
			continue // a shard has no leader for long; the cursor holds
		}
		if err != nil {
			return err
		}
		for _, key := range page.Elems[1].Elems {
			found[string(key.Bytes)] = true
		}
		if cursor = string(page.Elems[0].Bytes); cursor == "0" {
			break
		}
	}
	for _, all := range s.keys {
		for i := range all.Count {
			if !found[all.Key(i)] {
				return fmt.Errorf("%s is missing among %d keys", all.Key(i), len(found))
			}
		}
	}
	return nil
}
