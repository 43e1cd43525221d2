package server

import (
	"log/slog"
	"net"
	"testing"

	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// BenchmarkExecuted is what counting costs a GET.
func BenchmarkExecuted(b *testing.B) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	s := New(Config{Listener: l, Backend: noBackend{}, Logger: slog.New(slog.DiscardHandler)})
	s.recorder.Logs[monitoring.SlowLog].Threshold.Store(-1)
	calls := []router.Call{{Operation: command.New("get", []byte("k")), Reply: command.BulkReply([]byte("v"))}}
	client, _ := net.Pipe()
	_, d := newConn(s, client, nil)
	w := &workspace{calls: calls}
	b.ReportAllocs()
	for b.Loop() {
		d.dispatcher.countBatch(w)
	}
}

type noBackend struct{ Backend }

func (noBackend) Topology() *router.Topology { return nil }
