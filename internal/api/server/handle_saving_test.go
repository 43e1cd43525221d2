package server_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
)

func TestSaveTimeWithoutSnapshotsIsTheStart(t *testing.T) {
	var seconds atomic.Int64
	seconds.Store(1000)
	n := startNode(t, router.Forward, func(config *server.Config, _ *fakeBackend) {
		config.Now = func() time.Time { return time.Unix(seconds.Load(), 0) }
	})
	seconds.Store(2000)
	info := string(connect(t, n.address()).value("INFO", "persistence").Bytes)
	if !strings.Contains(info, "rdb_last_save_time:1000\r\n") {
		t.Errorf("got %s", info)
	}
}
