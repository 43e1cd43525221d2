package daemon

import (
	"context"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// States that a service with Type=notify reports to systemd.
const (
	notifyReady    = "READY=1"
	notifyStopping = "STOPPING=1"
	notifyStarting = "EXTEND_TIMEOUT_USEC=90000000" // systemd's default timeout, from now on
)

// extendInterval is longer than an ordinary start, and shorter than any timeout for one.
const extendInterval = 5 * time.Second

// extendStart keeps systemd waiting until ready is called or ctx ends. It would otherwise restart a node that loads
// large files, again and again.
func extendStart(ctx context.Context, interval time.Duration, logger *slog.Logger) (ready func()) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		for clock.SleepUnless(ctx.Done(), interval) {
			notify(notifyStarting, logger)
		}
	}()
	return func() {
		cancel()
		notify(notifyReady, logger)
	}
}

// notify reports a state to systemd, if that has started this process: see sd_notify(3).
func notify(state string, logger *slog.Logger) {
	path := os.Getenv("NOTIFY_SOCKET") // package net handles abstract sockets, whose names begin with @, too
	if path == "" {
		return
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err == nil {
		_, err = conn.Write([]byte(state))
		_ = conn.Close()
	}
	if err != nil {
		logger.Warn("failed to notify systemd", "state", state, "error", err)
	}
}
