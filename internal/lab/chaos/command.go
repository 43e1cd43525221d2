package chaos

import (
	"fmt"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/check"
)

// arguments returns the command for an operation.
func arguments(op *check.Operation) []any {
	if op.Kind == check.IncrBy && op.Delta == 1 {
		return []any{"INCR", op.Keys[0]}
	}
	return op.Command()
}

// arguments returns the Redis command to send for a call: its raw words if it has any, and otherwise its operation. A
// call with a request id is wrapped in KATA ONCE, so that a retry is applied only once.
func (c *call) arguments() []any {
	switch {
	case c.words != nil:
		return c.words
	case c.id != "":
		return append([]any{"KATA", "ONCE", c.id}, arguments(&c.op)...)
	}
	return arguments(&c.op)
}

// reply converts a Redis reply into the form that the history checkers compare. It returns an error for a reply that no
// operation of the test clients should get.
func reply(value client.Value) (check.Reply, error) {
	switch value.Kind {
	case client.KindNull:
		return check.Reply{Kind: check.Nil}, nil
	case client.KindInt:
		return check.Reply{Kind: check.Int, Int: value.Int}, nil
	case client.KindBulk:
		return check.Reply{Kind: check.Bulk, Bulk: string(value.Bytes)}, nil
	case client.KindSimple:
		if value.Text() == "OK" {
			return check.Reply{Kind: check.OK}, nil
		}
	case client.KindArray:
		array := check.Reply{Kind: check.Array}
		for _, elem := range value.Elems {
			r, err := reply(elem)
			if elem.Kind == client.KindSimple { // any status in the reply of a transaction, such as that of TYPE
				r, err = check.Reply{Kind: check.OK}, nil
			}
			if err != nil {
				return check.Reply{}, err
			}
			array.Array = append(array.Array, r)
		}
		return array, nil
	}
	return check.Reply{}, fmt.Errorf("unexpected reply %v", value)
}
