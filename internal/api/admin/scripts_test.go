package admin

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// slowScripts is a cluster with so many scripts that reading them never ends.
type slowScripts struct{ Backend }

func (slowScripts) Run(_ context.Context, batch router.Batch) {
	time.Sleep(time.Second) // virtual time
	for i := range batch.Calls {
		reply := command.BulkReply([]byte("return 1"))
		if batch.Calls[i].Operation.Spec.Name == "scan" {
			page := command.Reply{Kind: command.ReplyArray, Array: []command.Reply{reply}}
			reply = command.Reply{Kind: command.ReplyArray, Array: []command.Reply{command.BulkReply([]byte("7")), page}}
		}
		batch.Calls[i].Reply = reply
	}
}

// A backup does not wait for scripts longer than its client does for an answer.
func TestSlowScripts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := clock.Monotonic()
		_, err := newBackups(slowScripts{}).scripts(t.Context())
		if took := clock.Monotonic() - begun; !errors.Is(err, errSlowScripts) || took > 15*time.Second {
			t.Errorf("got %v after %v", err, took)
		}
	})
}
