package tour

import (
	"context"
	"fmt"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// bob is the value that overwrites alice.
const bob = `{"name":"Bob"}`

// stale is the tour step that demonstrates stale reads. It partitions a follower, overwrites a key at the leader, and
// shows that the follower returns the old value to an eventual read but refuses a read with the writer's session token.
// It then heals the partition and measures how soon the follower catches up.
func (t *tour) stale(ctx context.Context) ([]Fact, error) {
	a, err := t.find(ctx, func(a *keyLocation) bool { return a.leader != 0 && a.leader != cutNode && a.on(cutNode) })
	if err != nil {
		return nil, err
	}
	leader, replica := t.node(a.leader), t.cluster.Nodes[cutNode-1]
	if _, err := write(ctx, leader, a.key, alice); err != nil {
		return nil, err
	}
	// The write is acknowledged by a majority, which may not include this follower. It must have the old value before
	// the partition begins.
	if err := awaitValue(ctx, replica, "bounded 10s", "", a.key, alice); err != nil {
		return nil, err
	}
	t.screen.text("%v leads %s, and n%d has a replica. The other nodes connect to n%d through a proxy in this "+
		"program, which now forwards nothing. n%d gets no messages, and no error either. Meanwhile Alice becomes "+
		"Bob.",
		a.leader, a.key, cutNode, cutNode, cutNode)
	if err := replica.Cut(); err != nil {
		return nil, err
	}
	defer func() { _ = replica.Heal() }()
	token, err := write(ctx, leader, a.key, bob)
	if err != nil {
		return nil, err
	}
	old, err := t.showCut(ctx, leader, replica, a.key, token)
	if err != nil {
		return nil, err
	}

	if err := replica.Heal(); err != nil {
		return nil, err
	}
	healed := clock.Monotonic()
	if err := awaitValue(ctx, replica, "session", token, a.key, bob); err != nil {
		return nil, err
	}
	took := clock.Monotonic() - healed
	t.screen.text("The proxy forwards again. With the token n%d says Bob after %s: it has caught up by itself.",
		cutNode, milliseconds(took))
	return []Fact{
		{What: "the cut replica at eventual", Value: fmt.Sprintf("%s, at most %s old", old.value,
			milliseconds(old.age))},
		{What: "the cut replica with the session's token", Value: "refused"},
		{What: "another node with the token", Value: bob},
		{What: "after healing, right again within", Value: milliseconds(took)},
	}, nil
}

// showCut reads a key at a partitioned replica and at the leader, at several consistency levels, and shows the answers
// in a table. token is from the session that has replaced alice by bob. It returns the stale result of the eventual
// read, or an error if an answer differs from what the tour claims.
func (t *tour) showCut(
	ctx context.Context, leader, replica *localcluster.Node, key, token string,
) (old readResult, err error) {
	rows := [][]cell{head("read of "+key, "at", "answer", "after")}
	for _, r := range []struct {
		what, level, token string
		at                 *localcluster.Node
		want               string // "" means a refusal
		look               style
	}{
		{"eventual: any value will do", "eventual", "", replica, alice, alarm},
		{"session, with the writer's token", "session", token, replica, "", plain},
		{"session, with the writer's token", "session", token, leader, bob, accent},
		{"strong", "strong", "", leader, bob, accent},
	} {
		got, err := read(ctx, r.at, r.level, r.token, key)
		if err != nil {
			return old, err
		}
		answer := got.value
		if got.refused != "" {
			answer = "refused: no word from the leader"
		}
		if got.value != r.want {
			return old, fmt.Errorf("%s at n%d: got %q (%v), want %q", r.what, r.at.ID, got.value, got.refused, r.want)
		}
		if r.want == alice {
			old = got
			answer += fmt.Sprintf(", at most %s old", milliseconds(got.age))
		}
		rows = append(rows, []cell{
			{text: r.what},
			{text: fmt.Sprintf("n%d", r.at.ID)},
			{answer, r.look},
			{text: milliseconds(got.took)},
		})
	}
	t.screen.table(rows)
	t.screen.text("The token contains what the writer's session has seen, in some twenty characters that any client "+
		"can use. A replica that has not caught up with it waits, asks the leader, and refuses after %v. It never "+
		"returns the old value.", requestTimeout)
	return old, nil
}

// awaitValue polls a node until it returns want for a key from its own replica. A reply that another node has served
// does not count, since it does not prove that this replica has caught up.
func awaitValue(ctx context.Context, n *localcluster.Node, level, token, key, want string) error {
	for {
		got, err := read(ctx, n, level, token, key)
		if err != nil {
			return err
		}
		if got.refused == "" && got.value == want && int(got.node) == n.ID {
			return nil
		}
		if err := clock.Sleep(ctx, pollPause); err != nil {
			return fmt.Errorf("n%d reads %q of %s (%v), want %q: %w", n.ID, got.value, key, got.refused, want, err)
		}
	}
}
