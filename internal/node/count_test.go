package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/keycounts"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/testbed/crashfs"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestEveryNodeCountsTheKeysOfASlot(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	const keys = 20
	c.write(0, "{tag}", keys)
	count := keyspace.CountKeys(slot.Of([]byte("{tag}")))
	for i := range c.nodes {
		if r := c.do(i, count)[0]; r.Err != nil || r.Int != keys {
			t.Errorf("node %d counts %d keys, %v; want %d", i+1, r.Int, r.Err, keys)
		}
	}
}

// halfClosed is a client that has closed its sending side, and still waits for replies.
type halfClosed struct{}

func (halfClosed) Gone() bool { return true }

func TestClientsThatSendNoMoreGetTheirCount(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	c.write(0, "{tag}", 3)
	calls := []router.Call{{Operation: keyspace.CountKeys(slot.Of([]byte("{tag}")))}}
	c.nodes[0].Run(context.Background(), router.Batch{Mode: router.Forward, Calls: calls, Client: halfClosed{}})
	if r := calls[0].Reply; r.Err != nil || r.Int != 3 {
		t.Errorf("got %d keys, %v; want 3", r.Int, r.Err)
	}
}

func (l *lone) countKeys() (result keycounts.Result) {
	l.eventually(func() (err error) {
		calls := []router.Call{{Operation: keyspace.KeyCountsRange(slot.All)}}
		l.Run(l.t.Context(), router.Batch{Mode: router.Forward, Calls: calls})
		result, _, err = keyspace.DecodeKeyCounts(&calls[0].Reply)
		return err
	})
	return result
}

// checkSavedKeyCounts returns an error unless a crash would leave the key counts of the node's only shard.
func (l *lone) checkSavedKeyCounts() error {
	shard, _ := l.Topology().ShardAt(0)
	durable, err := l.Engine().Durable()
	if err != nil {
		return err
	}
	_, err = durable.Get(layout.KeyCountsHeadKey(shard.ID))
	return errors.Join(err, durable.Close())
}

// An idle node flushes its first key counts by itself. After a crash, it reads only the keys near later writes.
func TestKeyCountsSurviveACrash(t *testing.T) {
	require.Integration(t)
	const keys = 20_000
	l := newLone(t, 1, 1)
	var mset strings.Builder
	for i := range keys {
		fmt.Fprintf(&mset, " {tag}%d 1", i)
	}
	l.must(replyError(l.do("mset" + mset.String())))
	before := l.countKeys()
	l.eventually(l.checkSavedKeyCounts)
	l.must(replyError(l.do("set later 1")))
	l.cut(crashfs.KeepAll, nil)
	l.recover(node.SyncAlways)
	after := l.countKeys()
	if before.Read < keys || after.Keys != before.Keys+1 || after.Read > keys/10 {
		t.Errorf("got %+v before the crash, and %+v after it; want one more key, and few reads", before, after)
	}
}
