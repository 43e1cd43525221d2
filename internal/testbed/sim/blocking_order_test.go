package sim

import (
	"bytes"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
)

// playBlockingOrder runs a script of steps such as "arrives a1", and returns the first violation. The letter of a
// request is its id, and the digit is the attempt. Requests named with a capital letter have no id.
func playBlockingOrder(t *testing.T, script string) error {
	t.Helper()
	var order blockingOrder
	n := &Node{cluster: &Cluster{}}
	requests := make(map[string]*replica.Request)
	for step := range strings.SplitSeq(script, ", ") {
		verb, name, _ := strings.Cut(step, " ")
		switch verb {
		case "arrives":
			requests[name] = blockingPop(t, name[:1])
			order.received(n, requests[name])
		case "leaves":
			order.left(n, requests[name])
		case "returns":
			order.returned(n, requests[name])
		case "serves":
			element := []command.Reply{{Kind: command.ReplyBulk, Bulk: []byte("job")}}
			err := order.answered(n, &replica.Completion{Request: requests[name], Index: 1, Replies: element})
			if err != nil {
				return err
			}
		default:
			t.Fatalf("unknown step %q", step)
		}
	}
	return nil
}

func blockingPop(t *testing.T, id string) *replica.Request {
	t.Helper()
	op, err := command.Parse(bytes.Fields([]byte("blpop jobs 0")))
	if err != nil {
		t.Fatal(err)
	}
	if id == strings.ToLower(id) {
		op.Idempotent = &command.Idempotent{ID: []byte(id)}
	}
	return &replica.Request{Operations: []command.Operation{op}}
}

func TestBlockingOrderWithWarmUps(t *testing.T) {
	for _, c := range []struct {
		name, script string
		violation    bool
	}{
		{"in order", "arrives a1, arrives b1, serves a1, serves b1", false},
		{"out of order", "arrives a1, arrives b1, serves b1, serves a1", true},
		{"overtaken during a warm-up", "arrives a1, arrives b1, leaves a1, returns a1, serves b1, serves a1", false},
		{"overtaken after a warm-up", "arrives a1, leaves a1, returns a1, arrives b1, serves b1, serves a1", true},
		{"overtakes after a warm-up", "arrives a1, arrives b1, leaves b1, returns b1, serves b1, serves a1", true},
		{
			"without ids",
			"arrives A1, arrives B1, leaves A1, returns A1, arrives C1, serves B1, serves C1, serves A1",
			true,
		},
		{
			"overtaken although its retry is behind it",
			"arrives a1, leaves a1, returns a1, arrives a2, arrives b1, serves b1, serves a1",
			true,
		},
		{
			"gets the stored reply of its retry late",
			"arrives a1, arrives a2, leaves a1, returns a1, arrives b1, serves a2, serves b1, serves a1",
			false,
		},
		{
			"gets the stored reply of its retry early",
			"arrives a1, leaves a1, arrives a2, arrives b1, serves a2, returns a1, serves a1, serves b1",
			false,
		},
		{
			"takes the place of its retry",
			"arrives a1, leaves a1, arrives a2, arrives b1, returns a1, serves a1, serves b1",
			false,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := playBlockingOrder(t, c.script)
			if (err != nil) != c.violation {
				t.Errorf("got %v, want a violation: %t", err, c.violation)
			}
		})
	}
}
