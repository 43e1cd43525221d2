package node

import (
	"context"

	"github.com/katakv/katakv/internal/node/gather"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
)

// executeWithViews executes a batch with the order that it asks for; see package pipeline.
func (n *Node) executeWithViews(ctx context.Context, batch router.Batch) {
	sequence := pipeline.New(batch)
	for {
		stage, more := sequence.Next(n.Topology())
		if !more {
			return
		}
		n.executeStage(ctx, stage)
	}
}

// executeStage executes one stage of a batch.
func (n *Node) executeStage(ctx context.Context, stage router.Batch) {
	if stage.Atomic != nil && gather.Needed(operationsOf(stage.Calls)) {
		n.executeTogether(ctx, &stage)
		return
	}
	n.execute(ctx, stage)
}
