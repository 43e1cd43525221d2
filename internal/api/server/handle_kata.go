package server

import (
	"bytes"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/session"
)

// kataConsistency answers KATA CONSISTENCY [level ...], which sets the consistency level of the connection's reads.
// "default" returns to the cluster's setting. Without arguments it replies with the level in effect.
func (r *request) kataConsistency() {
	args := r.Args[2:]
	if len(args) == 0 {
		r.W.BulkString(r.routing.consistency(r.Topology).String())
		return
	}
	if len(args) == 1 && strings.EqualFold(string(args[0]), "default") {
		r.routing.reads.explicit = false
		r.OK()
		return
	}
	chosen, err := katakv.ParseConsistency(control.Printable(bytes.Join(args, []byte{' '})))
	if err != nil {
		r.Fail("KATA CONSISTENCY: " + err.Error())
		return
	}
	r.routing.reads.consistency, r.routing.reads.explicit = chosen, true
	r.OK()
}

// kataSession answers KATA SESSION [token]. Without a token it returns the connection's session token, which records
// what the client has written and read. With one it merges that session into the connection's, so that later reads are
// at least as fresh.
func (r *request) kataSession() {
	r.routing.reads.usesSessions = true
	cluster := r.Topology.Map.Cluster
	switch len(r.Args) {
	case 2:
		r.submitter.Session.SeeEpoch(r.Topology.Map.Epoch)
		r.W.BulkString(r.submitter.Session.Token(cluster))
	case 3:
		other, err := session.Parse(r.Args[2], cluster)
		if r.Failed(err) {
			return
		}
		r.submitter.Session.Merge(other)
		r.OK()
	default:
		r.Fail("wrong number of arguments for 'kata|session' command")
	}
}

// kataLast is KATA LAST: a map for each shard that took part in the previous reply.
func (r *request) kataLast() { writeServed(r.W, r.routing.reads.lastServed) }

// writeServed writes how a command was served, for KATA LAST and KATA WITH. Each shard that took part has a map with
// its log index, the answering node, the consistency level and the age of the data.
func writeServed(w *resp.Writer, served []katakv.Served) {
	w.ArrayHeader(len(served))
	for i := range served {
		a := &served[i]
		w.MapHeader(5)
		w.IntField("shard", int64(a.Shard))
		w.IntField("index", int64(a.Index))
		w.IntField("node", int64(a.Node))
		w.Strings("level", a.Level.String())
		w.IntField("age-ms", ageMilliseconds(a.Age))
	}
}

// ageMilliseconds returns -1 if the age is not known. It rounds up, because ages are upper bounds.
func ageMilliseconds(age time.Duration) int64 {
	if age == katakv.UnknownAge {
		return -1
	}
	return int64((age + time.Millisecond - 1) / time.Millisecond)
}
