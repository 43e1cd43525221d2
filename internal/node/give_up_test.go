package node_test

import (
	"testing"
	"time"
)

// A failed node may never reach another leader. Its clients must not wait for their timeout, which delays its exit.
func TestFailedNodeEndsTheRequestsThatWait(t *testing.T) {
	c := newClusterWithTimeout(t, time.Hour)
	c.bootstrap()
	c.write(0, "key", 1)
	for _, n := range c.nodes {
		n.GiveUp()
	}
	if r := c.do(0, set("key", "value"))[0]; r.Err == nil {
		t.Errorf("got %+v without any replica, want an error", r)
	}
}
