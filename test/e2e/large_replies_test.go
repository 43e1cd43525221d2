package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// A pipeline whose replies take more than any frame between nodes holds is answered whole, also when its commands write.
func TestPipelinesOfLargeReplies(t *testing.T) {
	t.Parallel()
	const many = 17
	c := harness.Start(t, localcluster.Options{Shards: 1})
	through := c.Nodes[leaderOf(t, c.Nodes[0], "large")%len(c.Nodes)] // not its leader
	conn := harness.Dial(t, through.Plain)
	large := strings.Repeat("v", 4<<20)
	for i := range many {
		if _, err := conn.Do(t.Context(), "SET", fmt.Sprint("large", i), large); err != nil {
			t.Fatal(err)
		}
	}
	for _, command := range []string{"GET", "GETSET"} {
		if err := conn.Send("SET", "other", "x"); err != nil {
			t.Fatal(err)
		}
		for i := range many {
			args := []any{command, fmt.Sprint("large", i)}
			if command == "GETSET" {
				args = append(args, "small")
			}
			if err := conn.Send(args...); err != nil {
				t.Fatal(err)
			}
		}
		if err := conn.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		for i := range 1 + many {
			value, err := conn.Receive(t.Context())
			if err != nil || i > 0 && value.Text() != large {
				t.Fatalf("%s, reply %d: %d bytes, %v", command, i, len(value.Text()), err)
			}
		}
	}
}
