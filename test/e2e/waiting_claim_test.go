package e2e

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestBlockedClaims blocks XREADGROUP CLAIM, on one stream and on two slots, until an entry becomes idle or is released. Consumers
// that cannot take the entry have waited longer.
func TestBlockedClaims(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 2})
	for i, streams := range []string{"a >", "a b > >"} {
		addr := c.Nodes[i].Plain
		conn, group, blocked := harness.Dial(t, addr), string(rune('g'+i)), 0
		read := func(options string) (args []any) {
			for word := range strings.FieldsSeq("XREADGROUP GROUP " + group + " " + options + " BLOCK 0 STREAMS " + streams) {
				args = append(args, word)
			}
			return args
		}
		block := func(options string) *client.Conn {
			waiter := harness.Dial(t, addr)
			if err := errors.Join(waiter.Send(read(options)...), waiter.Flush(t.Context())); err != nil {
				t.Fatal(err)
			}
			blocked++
			harness.Eventually(t, func() error {
				if len(harness.Do(t, conn, "XINFO", "CONSUMERS", "a", group).Elems) <= blocked {
					return errors.New("the consumer has not arrived")
				}
				return nil
			})
			return waiter
		}
		harness.Do(t, conn, "XGROUP", "CREATE", "a", group, "$", "MKSTREAM")
		harness.Do(t, conn, "XGROUP", "CREATE", "b", group, "$", "MKSTREAM")
		id := harness.Do(t, conn, "XADD", "a", "*", "f", "v").Text()
		harness.Do(t, conn, read("first")...)
		block("plain")
		patient := block("patient CLAIM 3600000")
		check := func(reply client.Value, minIdle, deliveries int64) {
			t.Helper()
			for len(reply.Elems) > 0 && len(reply.Elems) != 4 {
				reply = reply.Elems[len(reply.Elems)-1]
			}
			if e := reply.Elems; len(e) != 4 || e[0].Text() != id || e[2].Int < minIdle || e[3].Int != deliveries {
				t.Errorf("%s: got %v, want %s, idle for %d ms after %d deliveries", streams, reply, id, minIdle, deliveries)
			}
		}
		check(harness.Do(t, conn, read("second CLAIM 700")...), 700, 1)
		harness.Do(t, conn, "XNACK", "a", group, "FAIL", "IDS", 1, id)
		ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
		reply, err := patient.Receive(ctx)
		if cancel(); err != nil {
			t.Fatal(err)
		}
		check(reply, 3600000, 2)
	}
}
