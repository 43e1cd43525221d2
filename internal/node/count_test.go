package node_test

import (
	"context"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command/keyspace"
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
