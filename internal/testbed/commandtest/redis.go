package commandtest

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

// AskRedis sends calls to a new Redis, and returns the answers as show writes them.
func AskRedis(t *testing.T, calls [][][]byte) []string {
	t.Helper()
	conn, err := net.Dial("tcp", require.Redis(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	var pipeline []byte
	for _, args := range calls {
		pipeline = resp.AppendCommand(pipeline, args...)
	}
	go func() { _, _ = conn.Write(pipeline) }() // if it fails, so does reading
	in := resp.NewReplyParser(resp.DefaultReplyLimits())
	answers := make([]string, 0, len(calls))
	for len(answers) < len(calls) {
		v, err := in.Next()
		if errors.Is(err, resp.ErrIncomplete) {
			space := in.Space(64 << 10)
			n, err := conn.Read(space)
			if err != nil {
				t.Fatalf("after %d answers: %v", len(answers), err)
			}
			in.Commit(n)
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		answers = append(answers, showValue(&v))
	}
	return answers
}

func showValue(v *resp.Value) string {
	switch v.Kind {
	case resp.KindNull:
		return "nil"
	case resp.KindInt:
		return fmt.Sprint(v.Int)
	case resp.KindBulk:
		return fmt.Sprintf("%q", v.Bytes)
	case resp.KindArray:
		elements := make([]string, len(v.Elems))
		for i := range v.Elems {
			elements[i] = showValue(&v.Elems[i])
		}
		return "[" + strings.Join(elements, " ") + "]"
	}
	return string(v.Bytes)
}

// CompareWithRedis executes calls on a store, and fails at the first answer that differs from Redis's.
func CompareWithRedis(t *testing.T, calls [][][]byte) {
	t.Helper()
	s := NewStore(t)
	s.MaxBytes = 1 << 20
	for i, want := range AskRedis(t, calls) {
		reply := command.Reply{Kind: command.ReplyError}
		op, err := command.Parse(calls[i])
		if reply.Err = err; err == nil {
			reply = s.Run(&op)
		}
		if got := Show(&reply); got != want {
			t.Fatalf("call %d, %.200q: got %.400s, want %.400s", i, calls[i], got, want)
		}
	}
}
