package e2e

import (
	"context"
	"fmt"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestClientWithShortDeadlinesAvoidsAHungNode: every call ends long before any timeout of the default Config. A whole
// round of calls, on all shards, must succeed while the node still hangs.
func TestClientWithShortDeadlinesAvoidsAHungNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	clients := []*client.Client{open(t, ports(c, clusterPort)), open(t, ports(c, plainPort))}
	hung := c.Nodes[0]
	if err := hung.Pause(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = hung.Resume() }()
	harness.WaitForFailover(t, c, hung)
	for _, through := range clients {
		harness.Eventually(t, func() error {
			for i := range 60 {
				if err := setAndGet(t.Context(), through, harness.Key(i)); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

func setAndGet(ctx context.Context, c *client.Client, key string) error {
	ctx, cancel := context.WithTimeout(ctx, client.DefaultAttemptTimeout/4)
	defer cancel()
	if err := c.Set(ctx, key, []byte(key)); err != nil {
		return err
	}
	value, err := c.Get(ctx, key)
	if err == nil && string(value) != key {
		return fmt.Errorf("%s is %q", key, value)
	}
	return err
}
