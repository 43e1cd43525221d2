package server

import (
	"context"
	"math"
	"strconv"
	"time"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/store/syntax"
)

func (r *request) time() {
	now := r.server.config.Now()
	r.W.ArrayHeader(2)
	r.W.BulkString(strconv.FormatInt(now.Unix(), 10))
	r.W.BulkString(strconv.Itoa(now.Nanosecond() / 1000))
}

// publish is PUBLISH and SPUBLISH.
func (r *request) publish() {
	switch {
	case !r.CheckLevel() || r.Failed(r.limits.CheckKey(r.Args[1])):
	case r.output.shared == nil:
		r.push.Publish(&r.Request)
	default:
		r.push.PublishLater(&r.Request, r.output.publishMessage)
	}
}

// wait is WAIT. It returns at once: acknowledged writes are on the disks of a majority, which includes at least
// half of the voters, rounded down, besides the leader.
func (r *request) wait() {
	if _, ok := syntax.ParseInt(r.Args[1]); !ok {
		r.Fail(control.NotInteger)
	} else if _, ok := parseTimeout(&r.Request, r.Args[2]); ok {
		r.W.Int(int64(monitoring.SyncedFollowers(r.Topology.Map)))
	}
}

// waitAOF answers WAITAOF numlocal numreplicas timeout. It waits only on a single node that defers syncs. Elsewhere,
// acknowledged writes are already on the disks of a majority. One of those disks counts as the local one, and the rest
// as replicas.
func (r *request) waitAOF() {
	local, ok1 := syntax.ParseInt(r.Args[1])
	replicas, ok2 := syntax.ParseInt(r.Args[2])
	switch {
	case !ok1:
		r.Fail(control.NotInteger)
	case local < 0 || local > 1:
		r.Fail("value is out of range, value must between 0 and 1")
	case !ok2 || replicas < 0:
		r.Fail("value is out of range, must be positive")
	default:
		if millis, ok := parseTimeout(&r.Request, r.Args[3]); ok {
			disks := r.awaitDisk(millis)
			r.W.ArrayHeader(2)
			r.W.Int(disks)
			r.W.Int(int64(monitoring.SyncedFollowers(r.Topology.Map)))
		}
	}
}

// awaitDisk returns 1 once all acknowledged writes, and the earlier ones of the pipeline, are on the local disk. It
// returns 0 after a timeout, unless that is 0.
func (r *request) awaitDisk(timeoutMillis int64) (disks int64) {
	logged := r.logBeforeDeferredSync()
	if !logged {
		return 0
	}
	s := r.server
	ctx := s.ctx
	if timeoutMillis > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(min(timeoutMillis, math.MaxInt32))*time.Millisecond)
		defer cancel()
	}
	if s.config.AwaitSync != nil && s.config.AwaitSync(ctx) != nil {
		return 0
	}
	return 1
}

// parseTimeout parses a number of milliseconds, or writes the error.
func parseTimeout(r *control.Request, arg []byte) (millis int64, ok bool) {
	if millis, ok = syntax.ParseInt(arg); !ok {
		r.Fail("timeout is not an integer or out of range")
	} else if millis < 0 {
		r.Fail("timeout is negative")
	}
	return millis, ok && millis >= 0
}

// onClusterPort wraps a handler so that it answers on the cluster port only. The plain port returns Redis's error for a
// server without cluster support: clients recognize a cluster by these commands, and must treat the plain port as a
// single server.
func onClusterPort(answer func(*request)) func(*request) {
	return func(r *request) {
		if r.server.clustered() {
			answer(r)
			return
		}
		message := "This instance has cluster support disabled"
		if self := r.Topology.Node(r.Topology.Self); self != nil && self.Addresses.Cluster != "" {
			message += ": this is the plain port, the cluster port is " + self.Addresses.Cluster
		}
		r.Fail(message)
	}
}

// clusterInfo is CLUSTER INFO. On the plain port only clients that use sessions get an answer: the Go client
// sends both KATA SESSION and CLUSTER INFO, and gives up if one is rejected.
func (r *request) clusterInfo() {
	answer := func(r *request) { r.server.cluster.Info(&r.Request) }
	if !r.routing.reads.usesSessions {
		answer = onClusterPort(answer)
	}
	answer(r)
}

func (r *request) clusterSlots() { r.server.cluster.Slots(&r.Request, r.status.profile().libName) }
