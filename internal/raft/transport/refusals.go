package transport

import (
	"log/slog"
	"maps"
	"net"
	"strings"
	"sync"
)

// maxRefusals bounds how many refusals are remembered. When it is reached all are forgotten, and may be logged again.
const maxRefusals = 256

// logAfterRefusals is how often a node that is in no cluster refuses another one before it logs that: a quarter of a
// minute of attempts. Most nodes have joined by then; one whose data directory was emptied has not.
const logAfterRefusals = 50

// refusals logs refused connections, once for each host, claimed name and reason, because a refused node tries again
// soon.
type refusals struct {
	logger *slog.Logger
	mu     struct {
		sync.Mutex
		seen map[refusal]int // number of times
	}
}

type refusal struct{ host, who, reason string }

func newRefusals(logger *slog.Logger) *refusals {
	r := &refusals{logger: logger}
	r.mu.seen = map[refusal]int{}
	return r
}

// log logs a refusal unless it was logged before.
func (r *refusals) log(conn net.Conn, who, reason string) { r.logNth(1, conn, who, reason) }

// logNth counts a refused connection, and logs it only the nth time that the same host, claimed name and reason occur.
// A refused node retries continually, and would otherwise flood the log.
func (r *refusals) logNth(nth int, conn net.Conn, who, reason string) {
	host := conn.RemoteAddr().String()
	if colon := strings.LastIndexByte(host, ':'); colon > 0 {
		host = host[:colon] // the port differs each time
	}
	key := refusal{host, who, reason}
	r.mu.Lock()
	if _, known := r.mu.seen[key]; !known && len(r.mu.seen) >= maxRefusals {
		clear(r.mu.seen)
	}
	r.mu.seen[key]++
	now := r.mu.seen[key] == nth
	r.mu.Unlock()
	if now {
		r.logger.Warn("connection refused", "from", conn.RemoteAddr(), "who", who, "reason", reason)
	}
}

// forget forgets the refusals of a node that was accepted, so that the next one is logged again.
func (r *refusals) forget(who string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.mu.seen, func(key refusal, _ int) bool { return key.who == who })
}
