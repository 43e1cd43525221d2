package tour

import (
	"context"
	"fmt"

	"github.com/katakv/katakv/internal/placement/compare"
)

// place is the tour step that explains placement. It shows the slot, shard and nodes of a few keys, and how many keys
// each placement method would move if a fourth node joined three.
func (t *tour) place(ctx context.Context) ([]Fact, error) {
	view, err := t.view(ctx, t.cluster.Nodes[0])
	if err != nil {
		return nil, err
	}
	t.screen.text("The CRC16 of a key selects one of 16,384 slots. A range of slots is a shard; this cluster has %d "+
		"shards, each with a leader and followers. Every node has the table, so it can find every key by itself.",
		len(view.Shards)-1)
	rows := [][]cell{head("key", "slot", "shard", "leader", "replicas")}
	for _, key := range []string{"user:123", "post:456", "user:101", t.functions[len(t.functions)/2].Name} {
		a := locate(view, key)
		rows = append(rows, []cell{
			{text: key},
			{text: fmt.Sprint(a.slot)},
			{text: a.shard.String()},
			{a.leader.String(), accent},
			{text: a.replicas()},
		})
	}
	t.screen.table(rows)

	result, err := t.compare(3, 1)
	if err != nil {
		return nil, err
	}
	t.screen.text("With hash(key) %% 3, a fourth node would change the rule to hash(key) %% 4, and most keys would "+
		"have to move. Of the %s loaded keys, these would move:", thousands(result.Keys))
	t.showMoved(result)
	return []Fact{
		{What: "keys, by name of function", Value: thousands(result.Keys)},
		{What: "would move by hash(key) % nodes, 3 → 4", Value: share(&result.Methods[0], result)},
		{What: "would move by consistent hashing", Value: share(&result.Methods[1], result)},
		{What: "would move by rendezvous hashing", Value: share(&result.Methods[2], result)},
		{What: "move by KataKV's table of shards", Value: share(ownMethod(result), result)},
		{What: "the least that an even spread allows", Value: percent(result.JoinMinimum, copies(result))},
	}, nil
}

// compare computes how many of the tour's keys each placement method moves when one node joins a cluster of the given
// size, with the given number of copies of each key. The result's methods are modulo, consistent hashing, rendezvous
// hashing and KataKV's, in that order.
func (t *tour) compare(nodes, copies int) (*compare.Result, error) {
	c, err := compare.New(compare.Options{Nodes: nodes, Add: 1, Copies: copies})
	if err != nil {
		return nil, err
	}
	for i := range t.functions {
		c.Add([]byte(t.functions[i].Name))
	}
	result := c.Result()
	return &result, nil
}

// copies returns the number of copies of all keys.
func copies(r *compare.Result) float64 { return float64(r.Keys * r.Copies) }

// share returns the percentage of the copies that move by a method.
func share(m *compare.MethodResult, r *compare.Result) string {
	return percent(float64(m.Joined.Moved), copies(r))
}

// movedWidth is the width of the longest bar.
const movedWidth = 30

// showMoved draws a bar chart of the key copies that each placement method moves when a node joins, and of the
// theoretical minimum. It highlights the first method, modulo, as bad, and the last one, KataKV's, as good.
func (t *tour) showMoved(r *compare.Result) {
	var rows [][]cell
	for i := range r.Methods {
		m, look := &r.Methods[i], soft
		switch i {
		case 0:
			look = alarm
		case len(r.Methods) - 1:
			look = accent
		}
		fraction := float64(m.Joined.Moved) / copies(r)
		rows = append(rows, []cell{
			{text: m.Name},
			{text: share(m, r)},
			{text: thousands(m.Joined.Moved)},
			{bar(fraction, movedWidth), look},
		})
	}
	least := r.JoinMinimum / copies(r)
	rows = append(rows, []cell{
		{"the least possible", soft},
		{percent(r.JoinMinimum, copies(r)), soft},
		{thousands(int(r.JoinMinimum)), soft},
		{bar(least, movedWidth), soft},
	})
	t.screen.table(rows)
}
