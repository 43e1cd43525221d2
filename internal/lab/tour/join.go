package tour

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement/compare"
)

const (
	// movesPause is the time between two polls of the moves.
	movesPause = 50 * time.Millisecond
	// leadersLimit is how long the tour waits for the preferred leaders. Changing leaders moves no data.
	leadersLimit = 20 * time.Second
)

// join is the tour step that adds a node while a client writes. It shows how long the rebalance takes, whether writes
// fail meanwhile, and how many keys move.
func (t *tour) join(ctx context.Context) ([]Fact, error) {
	witness := t.cluster.Nodes[0]
	before, err := t.awaitMoves(ctx, witness, witness, leadersLimit)
	if err != nil {
		return nil, err
	}
	t.screen.text("One more node starts with an empty disk and joins the cluster. The cluster plans the fewest moves "+
		"that balance it again, and executes them while a client keeps writing. Each key has %d copies.",
		before.Settings.Replicas)
	w := startWriter(witness.Plain, fmt.Sprintf("user:%d", firstUser), normalTimeout)
	defer w.halt()
	began := clock.Monotonic()
	n, err := t.cluster.Join(ctx)
	if err != nil {
		return nil, err
	}
	// The reported time covers only the replica moves. The second wait lets the leaders settle before they are counted.
	if _, err := t.awaitMoves(ctx, witness, n, 0); err != nil {
		return nil, err
	}
	took := clock.Monotonic() - began
	after, err := t.awaitMoves(ctx, witness, n, leadersLimit)
	if err != nil {
		return nil, err
	}
	attempts := w.halt()
	t.showNodes(after, n)
	t.screen.text("It took %s. Meanwhile %d writes of the client were acknowledged and %d were not, "+
		"with at most %s from one to the next.",
		milliseconds(took), newOutage(attempts, began).acked, failures(attempts),
		milliseconds(newOutage(attempts, began).gap()))
	facts := []Fact{
		{What: "until the new node had its share", Value: milliseconds(took)},
		{What: "writes meanwhile that were not acknowledged", Value: fmt.Sprint(failures(attempts))},
	}
	moved, err := t.showMoves(t.countMoves(before, after, n), before, n)
	return append(moved, facts...), err
}

// awaitMoves polls the node witness until the rebalance is done, shows the progress, and returns the cluster's state.
// The rebalance is done when n has replicas and no move is running or planned. awaitMoves also waits for each shard to
// get its preferred leader, but only until the duration leaders has passed since the call.
func (t *tour) awaitMoves(
	ctx context.Context, witness, n *localcluster.Node, leaders time.Duration,
) (*adminapi.ClusterView, error) {
	most, limit := 0, clock.Monotonic()+leaders
	for {
		view, err := t.view(ctx, witness)
		if err != nil {
			return nil, err
		}
		row := slices.IndexFunc(view.Nodes, func(r adminapi.NodeRow) bool { return int(r.ID) == n.ID })
		left := view.Moving + view.Planned
		if row >= 0 && view.Nodes[row].Replicas > 0 && left == 0 &&
			(clock.Monotonic() >= limit || hasPreferredLeaders(view)) {
			return view, nil
		}
		if most = max(most, left); left > 0 {
			t.screen.progress("n%d  %-30s %d of %d replicas moved",
				n.ID, bar(float64(most-left)/float64(most), 30), most-left, most)
		}
		if err := clock.Sleep(ctx, movesPause); err != nil {
			return nil, err
		}
	}
}

// hasPreferredLeaders reports whether every shard is led by its preferred node.
func hasPreferredLeaders(view *adminapi.ClusterView) bool {
	return !slices.ContainsFunc(view.Shards, func(s adminapi.ShardRow) bool {
		return s.PreferredLeader != 0 && s.Leader != s.PreferredLeader
	})
}

func failures(attempts []attempt) int {
	failed := 0
	for _, a := range attempts {
		if a.err != nil {
			failed++
		}
	}
	return failed
}

// moveCounts counts what moved when a node joined.
type moveCounts struct {
	toNew, toOthers int // copies that moved to the new node, and to other nodes
	newLeaders      int // keys whose leader is another node now
}

// countMoves compares where the loaded keys were before and after a node joined.
func (t *tour) countMoves(before, after *adminapi.ClusterView, n *localcluster.Node) moveCounts {
	var m moveCounts
	for i := range t.functions {
		was, is := locate(before, t.functions[i].Name), locate(after, t.functions[i].Name)
		if is.leader != was.leader {
			m.newLeaders++
		}
		for _, node := range is.nodes {
			switch {
			case slices.Contains(was.nodes, node):
			case int(node) == n.ID:
				m.toNew++
			default:
				m.toOthers++
			}
		}
	}
	return m
}

// showNodes shows how many replicas and leaders each node has.
func (t *tour) showNodes(view *adminapi.ClusterView, n *localcluster.Node) {
	rows := [][]cell{head("node", "replicas", "leads")}
	for _, node := range view.Nodes {
		look := plain
		if int(node.ID) == n.ID {
			look = accent
		}
		rows = append(rows, []cell{
			{node.ID.String(), look},
			{fmt.Sprint(node.Replicas), look},
			{fmt.Sprint(node.Leads), look},
		})
	}
	t.screen.table(rows)
}

// manyNodes is a number of nodes at which most nodes have no copy of most keys.
const manyNodes = 10

// showMoves shows how much data the join of n has moved, compared with placement by hash(key) % nodes, and returns the
// facts for the summary. One row has the measured share of keys with a new leader. The other has the share of key
// copies that would move in a cluster of manyNodes, which is computed because one machine cannot run so many.
func (t *tour) showMoves(m moveCounts, before *adminapi.ClusterView, n *localcluster.Node) ([]Fact, error) {
	nodes, replicas := len(before.Nodes), before.Settings.Replicas
	// With one copy of each key, a moved copy corresponds to a new leader. Methods[0] is placement by modulo.
	homes, err := t.compare(nodes, 1)
	if err != nil {
		return nil, err
	}
	many, err := t.compare(manyNodes, replicas)
	if err != nil {
		return nil, err
	}
	keys, all := float64(len(t.functions)), float64(len(t.functions)*replicas)
	t.screen.text("%s copies moved to n%d, %s of all; %s moved to other nodes. "+
		"With hash(key) %% %d, the same keys would have moved like this:",
		thousands(m.toNew), n.ID, percent(float64(m.toNew), all), thousands(m.toOthers), nodes+1)
	rows := [][]cell{head("", "", "KataKV", "modulo")}
	rows = append(rows, []cell{
		{text: "keys that another node answers for now"},
		{"measured", soft},
		{percent(float64(m.newLeaders), keys), accent},
		{share(&homes.Methods[0], homes), alarm},
	}, []cell{
		{text: fmt.Sprintf("copies that move from %d to %d nodes", manyNodes, manyNodes+1)},
		{"computed", soft},
		{share(ownMethod(many), many), accent},
		{share(&many.Methods[0], many), alarm},
	})
	t.screen.table(rows)
	return []Fact{
		{
			What:  fmt.Sprintf("copies that came to n%d", n.ID),
			Value: fmt.Sprintf("%s, %s of all", thousands(m.toNew), percent(float64(m.toNew), all)),
		},
		{What: "copies that came to any other node", Value: thousands(m.toOthers)},
		{What: "keys that another node answers for", Value: percent(float64(m.newLeaders), keys)},
		{What: "by modulo it would have been", Value: share(&homes.Methods[0], homes)},
	}, nil
}

// ownMethod returns KataKV's row of a comparison, which is the last.
func ownMethod(r *compare.Result) *compare.MethodResult { return &r.Methods[len(r.Methods)-1] }
