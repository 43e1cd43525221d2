package daemon

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
)

// savingQueryTimeout is how long a member may take to answer about its snapshots. INFO waits that long for one that
// hangs and is not suspected yet.
const savingQueryTimeout = 500 * time.Millisecond

// savingQuery is the body of an [activity.QuerySaving]. The response is a [bgsave.Report].
type savingQuery struct {
	Kind    activity.QueryKind
	Request bgsave.Request
}

// answerSavingQueries must be called before the node starts.
func answerSavingQueries(n *node.Node, answer func(bgsave.Request) bgsave.Report) {
	activity.Handle(n.Activity, activity.QuerySaving, func(_ context.Context, q savingQuery) *bgsave.Report {
		return new(answer(q.Request))
	})
}

// savingMembers implements [bgsave.Members]. Its node is set before any port or peer uses it.
type savingMembers struct{ node *node.Node }

// Nodes implements [bgsave.Members]. It includes dead nodes, whose files a script may still copy.
func (m *savingMembers) Nodes() (self katakv.NodeID, others []katakv.NodeID) {
	t := m.node.Topology()
	if t.Map == nil {
		return t.Self, nil
	}
	for i := range t.Map.Nodes {
		if id := t.Map.Nodes[i].ID; id != t.Self {
			others = append(others, id)
		}
	}
	slices.Sort(others)
	return t.Self, others
}

// Ask implements [bgsave.Members].
func (m *savingMembers) Ask(ctx context.Context, id katakv.NodeID, request bgsave.Request) *bgsave.Report {
	if slices.Contains(m.node.Health().Suspects, id) {
		return nil
	}
	query := savingQuery{Kind: activity.QuerySaving, Request: request}
	return activity.Ask[bgsave.Report](ctx, m.node.Activity, id, query, savingQueryTimeout)
}
