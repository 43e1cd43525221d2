package daemon

import (
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func listenAsSystemd(t *testing.T) (next func() string) {
	path := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return func() string {
		message := make([]byte, 64)
		n, err := socket.Read(message)
		if err != nil {
			t.Fatal(err)
		}
		return string(message[:n])
	}
}

func TestLongStartIsExtended(t *testing.T) {
	next := listenAsSystemd(t)
	ready := extendStart(t.Context(), time.Millisecond, slog.New(slog.DiscardHandler))
	for range 3 {
		if got := next(); !strings.HasPrefix(got, "EXTEND_TIMEOUT_USEC=") {
			t.Fatalf("got %q", got)
		}
	}
	go ready()
	for got := next(); got != "READY=1"; {
		got = next()
	}
}
