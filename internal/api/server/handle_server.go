package server

import (
	"strconv"

	"github.com/katakv/katakv/internal/store/syntax"
)

func (r *request) time() {
	now := r.server.config.Now()
	r.w.ArrayHeader(2)
	r.w.BulkString(strconv.FormatInt(now.Unix(), 10))
	r.w.BulkString(strconv.Itoa(now.Nanosecond() / 1000))
}

// wait is WAIT. It returns at once: acknowledged writes are on the disks of a majority, which includes at least
// Replicas / 2 replicas besides the leader.
func (r *request) wait() {
	_, ok1 := syntax.ParseInt(r.args[1])
	timeout, ok2 := syntax.ParseInt(r.args[2])
	switch {
	case !ok1:
		r.fail(notInteger)
	case !ok2:
		r.fail("timeout is not an integer or out of range")
	case timeout < 0:
		r.fail("timeout is negative")
	default:
		r.w.Int(int64(r.topology.Map.Settings.Replicas / 2))
	}
}

// matches reports whether a name matches a pattern, as in KEYS. Both must be in lower case.
func matches(pattern, name string) bool { return syntax.Matches([]byte(pattern), []byte(name)) }

// port returns the port that the server listens on.
func (s *Server) port() int {
	_, port := hostPort(s.Addr().String())
	return port
}
