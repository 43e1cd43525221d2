package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/test/harness"
)

// wantPushed checks the next message of a subscriber. The client receives one value for each command.
func wantPushed(t *testing.T, subscriber *client.Conn, want string) {
	t.Helper()
	harness.Eventually(t, func() error {
		got := plainText(harness.Do(t, subscriber, "PING"))
		if got == "[pong ]" {
			return fmt.Errorf("%s has not arrived", want)
		}
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		return nil
	})
}

// TestPublishCountsAllNodes publishes in every way through every node, right after each change of the subscriptions.
func TestPublishCountsAllNodes(t *testing.T) {
	t.Parallel()
	c := harness.Borrow(t)
	wantCount := func(publish string, want int) {
		t.Helper()
		script := "EVAL return(redis.call('" + publish + "','counted','x'))"
		for _, n := range c.Nodes {
			conn := dialPatiently(t, n)
			for _, line := range []string{publish + " counted x", script + " 0", script + " 1 a", script + " 3 a b c"} {
				wantLast(t, conn, want, parse(line)...)
				wantLast(t, conn, fmt.Sprintf("[OK %d]", want), parse("MULTI; SET b 1;"+line+"; EXEC")...)
			}
		}
	}
	wantCount("publish", 0)
	var subscribers []*client.Conn
	for i, step := range []struct {
		command, name     string
		publish, spublish int
	}{{"SUBSCRIBE", "counted", 1, 0}, {"SSUBSCRIBE", "counted", 1, 1}, {"PSUBSCRIBE", "count*", 2, 1}} {
		subscribers = append(subscribers, dialPatiently(t, c.Nodes[i]))
		harness.Do(t, subscribers[i], step.command, step.name)
		wantCount("publish", step.publish)
		wantCount("spublish", step.spublish)
	}
	for range 8 * len(c.Nodes) {
		wantPushed(t, subscribers[1], "[smessage counted x]")
	}
	conn := dialPatiently(t, c.Nodes[0])
	wantLast(t, conn, "[OK 1]", parse("MULTI; FLUSHALL; EVAL return(redis.call('spublish','counted','x')) 1 a; EXEC")...)
	wantLast(t, conn, "[OK 2]", parse("MULTI; FLUSHALL; EVAL return(redis.call('publish','counted','x')) 1 a; EXEC")...)

	_, err := conn.Do(t.Context(), "EVAL", "redis.call('publish', string.rep('c', 70000), 'x')", 0)
	if err == nil || !strings.Contains(err.Error(), "channel name is limited") {
		t.Errorf("a channel name that peers cannot decode: got %v", err)
	}

	for _, s := range subscribers {
		_ = s.Close()
	}
	harness.Eventually(t, func() error {
		if n := harness.Do(t, conn, "PUBLISH", "counted", "x").Int; n != 0 {
			return fmt.Errorf("%d closed connections still count", n)
		}
		return nil
	})
}

// TestUnlockScriptNotifiesShardChannel follows Redisson on the cluster port. Its scripts get the channel as a key and
// the name of the publish command as an argument.
func TestUnlockScriptNotifiesShardChannel(t *testing.T) {
	t.Parallel()
	const (
		channel = "redisson_lock__channel:{lock}"
		unlock  = "if redis.call('hdel', KEYS[1], ARGV[1]) == 1 then return redis.call(ARGV[2], KEYS[2], 0) end"
	)
	c := harness.Borrow(t)
	harness.Do(t, dialPatiently(t, c.Nodes[0]), "HSET", "lock", "owner", 1)
	var waiters []*client.Conn
	for i, n := range c.Nodes {
		waiters = append(waiters, harness.Dial(t, n.Cluster))
		harness.Do(t, waiters[i], "SSUBSCRIBE", channel)
	}
	var notified client.Value
	harness.Eventually(t, func() (err error) {
		for _, n := range c.Nodes { // all but the leader redirect
			if notified, err = harness.Dial(t, n.Cluster).Do(t.Context(), "EVAL", unlock, 2, "lock", channel, "owner", "SPUBLISH"); err == nil {
				break
			}
		}
		return err
	})
	if int(notified.Int) != len(waiters) {
		t.Errorf("SPUBLISH returned %s, want %d", notified.Text(), len(waiters))
	}
	for _, w := range waiters {
		wantPushed(t, w, "[smessage "+channel+" 0]")
	}
}

// TestPooledPublisherKeepsItsOrder awaits each reply, and sends the next message through another node.
func TestPooledPublisherKeepsItsOrder(t *testing.T) {
	t.Parallel()
	c := harness.Borrow(t)
	dialAll := func() (conns []*client.Conn) {
		for _, n := range c.Nodes {
			conns = append(conns, dialPatiently(t, n))
		}
		return conns
	}
	pool := dialAll()
	// Only the last message of a burst is likely to be overtaken, since it waits behind the others.
	const rounds, burst = 30, 100
	const script = "for i = ARGV[1], ARGV[2] do redis.call('publish', 'ordered', i) end"
	ways := []func(first, last int) (commands [][]any){
		func(first, last int) (commands [][]any) {
			for i := first; i <= last; i++ {
				commands = append(commands, []any{"PUBLISH", "ordered", i})
			}
			return commands
		},
		func(first, last int) [][]any { return [][]any{{"EVAL", script, 1, "ordered", first, last}} },
		func(first, last int) [][]any { return [][]any{{"EVAL", script, 3, "a", "b", "c", first, last}} },
		func(first, last int) [][]any {
			return [][]any{{"MULTI"}, {"EVAL", script, 0, first, last - 1}, {"PUBLISH", "ordered", last}, {"EXEC"}}
		},
	}
	const messages = rounds * (burst + 1)
	for way, commandsFor := range ways {
		subscribers := dialAll()
		for _, s := range subscribers {
			harness.Do(t, s, "SUBSCRIBE", "ordered")
		}
		for round := range rounds {
			first := round * (burst + 1)
			if _, err := exchange(t.Context(), pool[round%len(pool)], commandsFor(first, first+burst-1)...); err != nil {
				t.Fatal(err)
			}
			harness.Do(t, pool[(round+1)%len(pool)], "PUBLISH", "ordered", first+burst)
		}
		for node, s := range subscribers {
			// The client receives one value for each command, and the messages precede the replies.
			pushed, err := exchange(t.Context(), s, slices.Repeat([][]any{{"PING"}}, messages)...)
			if err != nil {
				t.Fatal(err)
			}
			for i := range pushed {
				if got, want := plainText(pushed[i]), fmt.Sprintf("[message ordered %d]", i); got != want {
					t.Errorf("way %d, node %d: got %s, want %s", way, node+1, got, want)
					break
				}
			}
			_ = s.Close()
		}
	}
}
