package server

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/clock"
)

// keepAliveInterval is how often a client gets a newline while its snapshot is written, as from Redis.
const keepAliveInterval = time.Second

// noReplicas is the error for a Redis that tries to replicate from this node.
const noReplicas = "KataKV cannot be the primary of a Redis replica: for failover grow to three nodes, for a copy in " +
	"Redis use 'katakv export --follow', and for a snapshot 'redis-cli --rdb'"

// replicaOf is REPLICAOF and SLAVEOF. Tools send NO ONE to make sure that a server is a primary.
func (r *request) replicaOf() {
	switch m := r.Topology.Map; {
	case !control.EqualFold(r.Args[1], "no") || !control.EqualFold(r.Args[2], "one"):
		r.Fail("KataKV cannot be a replica of another server: to copy from a Redis use 'katakv import', for failover " +
			"grow to three nodes, and for a standby use 'katakv set follow=URL'")
	case m != nil && m.Settings.Follow != "":
		r.Fail("this cluster is a standby: promote it with 'katakv promote'")
	default:
		r.OK()
	}
}

// replConf is REPLCONF option value [option value ...]. It accepts what redis-cli --rdb sends. Any other option shows
// that the client is a replica, which falls back to SYNC when PSYNC fails. That is refused too: the replica would load
// one snapshot after another.
func (r *request) replConf() {
	if len(r.Args)%2 == 0 {
		r.Fail("syntax error")
		return
	}
	for i := 1; i < len(r.Args); i += 2 {
		switch strings.ToLower(string(r.Args[i])) {
		case "capa":
			r.wantsEndMark = r.wantsEndMark || control.EqualFold(r.Args[i+1], "eof")
		case "rdb-only":
		case "rdb-filter-only":
			r.Fail("a snapshot cannot be filtered: use FUNCTION DUMP for the functions alone")
			return
		default:
			r.replica = true
			r.Fail(noReplicas)
			return
		}
	}
	r.OK()
}

// mayCopyAll reports whether the client may get all data, and otherwise writes the error. The command's own permission
// is checked as usual.
func (r *request) mayCopyAll() bool {
	user := r.identity.user
	switch {
	case r.server.clustered():
		r.Fail("a snapshot has the whole cluster: connect to the plain port")
	case !user.MayReadAllWith("sync"):
		r.Error(katakv.Errorf(katakv.CodeNoPermission, "User %s must be able to read all keys", user.Name()))
	default:
		return true
	}
	return false
}

// sync is SYNC, for redis-cli --rdb. It sends one snapshot and closes the connection.
func (r *request) sync() {
	if r.replica || r.server.config.Snapshot == nil {
		r.warnRarely("refused a replica: " + noReplicas)
		r.Fail(noReplicas)
		return
	}
	if !r.mayCopyAll() {
		return
	}
	r.takeSocket()
	out := timedWriter{r.link.net, r.server.config.WriteTimeout}
	file, err := r.awaitSnapshot(out)
	if err != nil {
		r.server.config.Logger.Error("the snapshot for SYNC failed", "error", err)
		r.Fail("the snapshot failed: " + err.Error())
		return
	}
	defer file.Close()
	size, err := file.Seek(0, io.SeekEnd)
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err == nil {
		head, end := r.snapshotFraming(size)
		_, err = io.Copy(out, io.MultiReader(strings.NewReader(head), file, strings.NewReader(end)))
	}
	if err != nil {
		r.server.config.Logger.Warn("a client did not receive all of its snapshot", "error", err)
	}
}

// snapshotFraming returns what precedes and follows a snapshot in the reply to SYNC: its size, or twice a random mark.
// Only with the mark does redis-cli cut off the rest of a longer file that it overwrites.
func (r *request) snapshotFraming(size int64) (head, end string) {
	if !r.wantsEndMark {
		return fmt.Sprintf("$%d\r\n", size), ""
	}
	var random [20]byte
	_, _ = rand.Read(random[:]) // never fails
	mark := hex.EncodeToString(random[:])
	return "$EOF:" + mark + "\r\n", mark
}

// awaitSnapshot writes newlines to out until the snapshot is complete, and cancels it if the client has gone.
func (r *request) awaitSnapshot(out io.Writer) (io.ReadSeekCloser, error) {
	ctx, cancel := context.WithCancel(r.server.ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for clock.Sleep(ctx, keepAliveInterval) == nil {
			if _, err := out.Write([]byte("\n")); err != nil {
				cancel()
			}
		}
	}()
	defer func() { <-ended }()
	defer cancel()
	return r.server.config.Snapshot(ctx)
}

// timedWriter fails a write that a client does not accept in time.
type timedWriter struct {
	socket  clientSocket
	timeout time.Duration
}

// Write implements [io.Writer].
func (w timedWriter) Write(data []byte) (int, error) {
	if err := w.socket.WriteWithin(w.timeout, data); err != nil {
		return 0, err
	}
	return len(data), nil
}

// kataHTTP is KATA HTTP: after its reply, the connection carries the HTTP requests of katakv commands. A request
// that arrives in the Redis protocol first cannot come from a web page.
func (r *request) kataHTTP() {
	if serve := r.server.config.ServeHTTP; serve == nil {
		r.Fail("this port carries no HTTP")
	} else if r.mayCopyAll() {
		socket := r.takeSocket()
		// The reply bypasses deliver, which could read the first request into the backlog.
		if r.link.net.WriteWithin(r.server.config.WriteTimeout, []byte("+OK\r\n")) == nil {
			serve(socket)
		}
		r.stats.meter.Restart() // the life of the connection is not the latency of a command
	}
}
