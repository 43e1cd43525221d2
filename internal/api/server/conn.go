package server

import (
	"net"

	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/socket"
)

// A connection consists of parts. Each owns its state, and has pointers only to the parts that it uses, which stand
// below it here:
//
//	driver        performs the effects of the sequencer, by calling the next five, the stages
//
//	reader        prepares reads of the socket
//	collector     parses a batch
//	dispatcher    runs its calls
//	encoder       encodes their replies
//	responder     runs the handlers of control commands
//
//	obligations   sends replies, and waits for syncs and pauses, for the driver and for handlers
//	submitter     passes calls to the node
//	output        has the replies on their way, and the shared sync
//	gate          holds commands back during a pause
//
//	routing       decides how commands reach the shards; databaseChoice has their database
//	identity      has the user
//	transaction   has what WATCH and MULTI have collected
//	parser        has the buffered input
//
//	link          has the socket
//	statistics    counts commands
//	clientStatus  is what other goroutines may read
//
// The stages pass a batch to each other in a [workspace].

// conn has those parts of a connection that other goroutines use, as far as their types allow that.
type conn struct {
	status clientStatus
	link   link
	gate   gate
	push   *pubsub.Client
	memory account.Reservation
}

// newConn builds a newly accepted connection: RESP2, database 0, and not yet authenticated. A nil transport means the
// socket.
func newConn(s *Server, nc net.Conn, transport Transport) (*conn, *driver) {
	c, seq := new(conn), new(sequencer.Sequencer)
	status, link, client := &c.status, &c.link, clientSocket{socket.Wrap(nc)}
	c.push = s.pubsub.NewClient(client.Conn, c.wakeForRedirect)
	status.init(s, client, c.push)
	stats := newStatistics(s, status)
	link.init(s, client, transport, stats)
	c.gate = gate{server: s, sequencer: seq, link: link, stats: stats}

	parser := newParser(s)
	transaction := &transaction{sequencer: seq, status: status}
	identity := &identity{
		server: s, sequencer: seq, status: status, push: c.push, parser: parser, transaction: transaction,
	}
	identity.init(nc)
	db := &databaseChoice{clustered: s.clustered(), count: s.databases()}
	routing := &routing{clustered: s.clustered(), identity: identity, transaction: transaction, push: c.push}

	output := &output{server: s, sequencer: seq, link: link, gate: &c.gate, push: c.push, stats: stats}
	output.init()
	submitter := &submitter{sequencer: seq, output: output, Caller: dispatch.Caller{
		Backend: c.push, Client: link.transport, Renames: s.renames, OnDenial: identity.logScriptDenial,
		Connected: s.config.Monotonic(), OnProgress: link.recordProgress, OutlivesClient: link.outlivesClient,
	}}
	obligations := &obligations{sequencer: seq, link: link, gate: &c.gate, output: output, push: c.push}

	responder := &responder{
		server: s, sequencer: seq, link: link, status: status, stats: stats, input: parser, limits: &parser.limits,
		identity: identity, db: db, routing: routing, transaction: transaction, push: c.push,
		submitter: submitter, output: output, obligations: obligations,
	}
	d := &driver{
		server: s, sequencer: seq, link: link, stats: stats, parser: parser, transaction: transaction, push: c.push,
		gate: &c.gate, output: output, obligations: obligations, responder: responder,
		batchMemory: s.config.Memory.Input.Reserve(),
		reader: reader{
			server: s, link: link, stats: stats, parser: parser, transaction: transaction, push: c.push,
			memory: s.config.Memory.Input.Reserve(),
		},
		collector: collector{
			server: s, sequencer: seq, stats: stats, parser: parser, identity: identity, db: db, routing: routing,
			transaction: transaction, push: c.push, syncs: output, responder: responder,
		},
		dispatcher: dispatcher{
			server: s, sequencer: seq, stats: stats, identity: identity, routing: routing, submitter: submitter,
			output: output,
		},
		encoder: encoder{sequencer: seq, stats: stats, output: output, responder: responder},
	}
	d.onInput, d.handover.done, responder.reader = d.received, d.completed, &d.reader
	return c, d
}

// isBlocked reports whether the connection runs a blocking command.
func (c *conn) isBlocked() bool { return c.status.blockingCall.Load() != nil }

// wakeForRedirect makes an idle connection accept the invalidations that another one redirects to it. With RESP2 it
// must subscribe first, and a blocked one accepts them when its command ends.
func (c *conn) wakeForRedirect() {
	if c.status.profile().protocol == resp.Protocol3 && !c.isBlocked() {
		c.link.wokenForRedirect.Store(true)
		c.link.net.wake()
	}
}
