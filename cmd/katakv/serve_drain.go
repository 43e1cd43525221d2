package main

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/placement"
)

// minDrainDelay is the least time that load balancers get to notice that a node is drained. Unlike a stopped node it
// still accepts connections, so clients that are dismissed too early would be sent back to it.
const minDrainDelay = 2 * time.Second

// Change implements admin.Backend. A removal first waits until the node has handed off its clients.
func (b *backend) Change(ctx context.Context, c placement.Change) error {
	if c.RemoveNode != nil {
		if err := b.AwaitHandOff(ctx, c.RemoveNode.ID); err != nil {
			return err
		}
	}
	return b.Node.Change(ctx, c)
}
