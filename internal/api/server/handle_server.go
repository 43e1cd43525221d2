package server

import (
	"strconv"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/store/syntax"
)

func (r *request) time() {
	now := r.server.config.Now()
	r.W.ArrayHeader(2)
	r.W.BulkString(strconv.FormatInt(now.Unix(), 10))
	r.W.BulkString(strconv.Itoa(now.Nanosecond() / 1000))
}

// wait is WAIT. It returns at once: acknowledged writes are on the disks of a majority, which includes at least
// Replicas / 2 replicas besides the leader.
func (r *request) wait() {
	_, ok1 := syntax.ParseInt(r.Args[1])
	timeout, ok2 := syntax.ParseInt(r.Args[2])
	switch {
	case !ok1:
		r.Fail(control.NotInteger)
	case !ok2:
		r.Fail("timeout is not an integer or out of range")
	case timeout < 0:
		r.Fail("timeout is negative")
	default:
		r.W.Int(int64(r.Topology.Map.Settings.Replicas / 2))
	}
}

// publish is PUBLISH and SPUBLISH.
func (r *request) publish() {
	if r.CheckLevel() && !r.Failed(r.limits.CheckKey(r.Args[1])) {
		r.push.Publish(&r.Request)
	}
}
