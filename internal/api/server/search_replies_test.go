package server_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
)

// The node has no search, so each search ends at once with an error. The last command shows what was sent before it.
func TestOnlyOldRepliesPrecedeASearch(t *testing.T) {
	for commandTime, wantsEarly := range map[time.Duration]bool{0: false, 10 * time.Millisecond: true} {
		var elapsed atomic.Int64
		began, reached, release := time.Now(), make(chan struct{}), make(chan struct{})
		n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) {
			config.Now = func() time.Time { return began.Add(time.Duration(elapsed.Add(int64(commandTime)))) }
			b.before = func(context.Context, int) {
				close(reached)
				<-release
			}
		})
		c, search := connect(t, n.address()), encode("FT.TAGVALS", "index", "tag")
		c.send(search + search + encode("SET", "k", "v"))
		<-reached
		sent := n.Metrics().SentBytes
		close(release)
		if (sent > 0) != wantsEarly {
			t.Errorf("with %v for each command, %d bytes were sent before the last one", commandTime, sent)
		}
		c.next()
		c.next()
		c.wantNext("+OK")
	}
}
