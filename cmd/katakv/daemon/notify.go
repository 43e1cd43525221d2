package daemon

import (
	"log/slog"
	"net"
	"os"
)

// States that a service with Type=notify reports to systemd.
const (
	notifyReady    = "READY=1"
	notifyStopping = "STOPPING=1"
)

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
