package server

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
)

// withSpec is the command KATA WITH.
var withSpec = kataSpec("with")

func kataSpec(name string) *command.Spec {
	kata, _ := command.Lookup([]byte("kata"))
	spec, _ := kata.Subcommand([]byte(name))
	return spec
}

// withOptions are the options of KATA WITH. Neighbouring calls with equal options share one, and with it a session. The
// connection's own consistency and session stay as they are.
type withOptions struct {
	kata.With
	session session.Session
}

// parseWith parses the options of KATA WITH (consistency level and session token) for the next call of the batch. If
// they equal those of the previous call, it returns the same pointer, so that both calls run as one batch and share a
// session.
func (w *workspace) parseWith(args [][]byte, topology *router.Topology) (*withOptions, *katakv.Error) {
	parsed, err := kata.ParseWith(args)
	if err != nil {
		return nil, err
	}
	if n := len(w.callOptions); n > 0 && w.callOptions[n-1].sameAs(&parsed) {
		return w.callOptions[n-1], nil
	}
	options := &withOptions{With: parsed}
	if len(parsed.Token) > 0 {
		seen, err := session.Parse(parsed.Token, topology.Map.Cluster)
		if err != nil {
			return nil, err
		}
		options.session = *seen
	}
	return options, nil
}

func (options *withOptions) sameAs(other *kata.With) bool {
	return options != nil && options.Read == other.Read && options.Default == other.Default &&
		bytes.Equal(options.Token, other.Token)
}

// applyTo replaces the connection's session and consistency in a batch, unless options is nil.
func (options *withOptions) applyTo(batch *router.Batch) {
	if options == nil {
		return
	}
	batch.Session = &options.session
	if !options.Default {
		batch.Read = options.Read
	}
}

// writeAnswer writes the reply to a call. With KATA WITH a reply has three elements: the command's own reply, which
// shards answered it and how, and the epoch of the cluster map. Errors are written as they are.
func (c *conn) writeAnswer(w *resp.Writer, topology *router.Topology, call *router.Call, options *withOptions) {
	if options == nil || call.Reply.Kind == command.ReplyError {
		c.writeReply(w, topology, &call.Reply)
		return
	}
	w.ArrayHeader(3)
	c.writeReply(w, topology, &call.Reply)
	served := call.ServedByShard
	if call.Served.Index != 0 {
		served = []katakv.Served{call.Served}
	}
	writeServed(w, served)
	w.Int(int64(topology.Map.Epoch))
}
