package kv_test

import (
	"log/slog"
	"testing"

	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
)

// A command on one string has no savepoint, so half of its writes could reach the log.
func TestPanicAfterIrreversibleWriteIsNotContained(t *testing.T) {
	defer panics.Contain(slog.New(slog.DiscardHandler))()
	op := command.New("incr", []byte("k"))
	faulty := *op.Spec
	op.Spec, faulty.Exec = &faulty, func(tx command.Tx, args [][]byte) command.Reply {
		tx.Set(args[1], []byte("half"), 0)
		panic("planted")
	}
	defer func() {
		if got := recover(); got != "planted" {
			t.Errorf("got %v, want the panic", got)
		}
	}()
	kvtest.New(t, []placement.Shard{{ID: 1, Slots: new(slot.All)}}).Execute(&op)
}
