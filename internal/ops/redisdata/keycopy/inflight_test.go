package keycopy

import (
	"context"
	"errors"
	"testing"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// interruptingTarget interrupts the run while a command is in flight, and answers as a client would.
type interruptingTarget struct {
	Target
	interrupt context.CancelFunc
}

func (i interruptingTarget) Do(ctx context.Context, _ int, _ []any) error {
	i.interrupt()
	return ctx.Err()
}

func (i interruptingTarget) Run(ctx context.Context, database int, _ [][]any) []remote.Result {
	return []remote.Result{{Err: i.Do(ctx, database, nil)}}
}

func TestInterruptionAwaitsWritesInFlight(t *testing.T) {
	for _, size := range []int{1, 2 * maxPayloadBytes} {
		ctx, interrupt := context.WithCancel(t.Context())
		r := &run{config: Config{Target: interruptingTarget{interrupt: interrupt}}, queue: newQueue(1)}
		value := make([]byte, size)
		for i := range value {
			value[i] = byte(i * i >> 8) // does not compress well
		}
		values := []read{{entry: entry{task: taskCopy}, value: dump.Value{Payload: keyspace.DumpString(value)}}}
		if err := r.write(ctx, 0, values); err != nil {
			t.Errorf("%d bytes: the write in flight was abandoned: %v", size, err)
		}
		if err := r.write(ctx, 0, values); !errors.Is(err, context.Canceled) {
			t.Errorf("%d bytes: a write after the interruption: got %v, want it canceled", size, err)
		}
	}
}
