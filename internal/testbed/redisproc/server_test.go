package redisproc_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/redisproc"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestStopShutsDown(t *testing.T) {
	s, err := redisproc.Start(t.Context(), require.Tool(t, "redis-server"), t.TempDir(), require.FreePort(t))
	if err != nil {
		t.Fatal(err)
	}
	s.Stop(time.Minute)
	if conn, err := net.Dial("tcp", s.Addr); err == nil {
		_ = conn.Close()
		t.Error("the server still listens")
	}
	if log := s.Log(); !strings.Contains(log, "ready to exit") {
		t.Errorf("got the log %q, want a graceful shutdown", log)
	}
}

func TestStartReportsAnEarlyExit(t *testing.T) {
	_, err := redisproc.Start(t.Context(), require.Tool(t, "redis-server"), t.TempDir(), require.FreePort(t), "--nonsense")
	if err == nil || !strings.Contains(err.Error(), "exit status 1") {
		t.Errorf("got %v, want the exit status", err)
	}
}
