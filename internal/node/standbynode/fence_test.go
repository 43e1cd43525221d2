package standbynode_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/standbynode"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// standby is a node whose fence is the number of cuts that it has applied.
type standby struct {
	standbynode.Host
	cuts int
}

func (*standby) Topology() *router.Topology {
	return &router.Topology{Map: &placement.Map{Settings: placement.Settings{Follow: "primary"}}}
}

func (s *standby) Ask(context.Context, ...command.Operation) []router.Call {
	return []router.Call{{Reply: command.BulkReply(fmt.Append(nil, s.cuts))}}
}

func TestBlockingReadSeesOneCut(t *testing.T) {
	const halfCut, nothing = "half a cut", ""
	for name, reads := range map[string][]string{
		"woken during a cut":  {halfCut, halfCut, "whole"},
		"entries are deleted": {halfCut, nothing, halfCut, "whole"},
	} {
		op, err := command.Parse(bytes.Fields([]byte("xread block 0 streams s t 0 0")))
		if err != nil {
			t.Fatal(err)
		}
		host := &standby{}
		fence := standbynode.Fence{Host: host, Timeout: time.Hour}
		batch := &router.Batch{Calls: []router.Call{{Operation: op}}}
		if !fence.Needed(batch) {
			t.Fatal("the read has no fence")
		}
		fence.Run(t.Context(), batch, func(_ context.Context, b *router.Batch) {
			b.Calls[0].Reply = command.BulkReply([]byte(reads[0]))
			switch reads[0] {
			case halfCut:
				host.cuts++
			case nothing:
				b.Calls[0].Reply = command.Reply{Kind: command.ReplyNilArray}
			}
			reads = reads[1:]
		})
		if got := string(batch.Calls[0].Reply.Bulk); got != "whole" {
			t.Errorf("%s: got %q, want a whole cut", name, got)
		}
	}
}
