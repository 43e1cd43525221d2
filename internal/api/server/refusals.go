package server

import (
	"fmt"
	"net"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/refusals"
	"github.com/katakv/katakv/internal/store/command"
)

// The limits at which a connection is closed.
var (
	errInputFull = katakv.Errorf(katakv.CodeTooLarge,
		"this node holds too many bytes of unfinished commands: send fewer large values at a time")
	errHugeCommand = katakv.Errorf(katakv.CodeTooLarge, "closed a client whose command is too large to skip: "+
		"send less at a time, and use RESP instead of long inline commands")
	errStalledSender = katakv.Exhaustedf("closed a client that stalled within a large command or transaction: " +
		"send it without pauses, and check the client's network")
	errGoneBeforeTurn = katakv.Exhaustedf("this command and all later ones were not executed: the client " +
		"disconnected while it waited for memory; use fewer connections, or give the node more memory")
	errStalledReader = katakv.Exhaustedf(
		"closed a client that does not read: read replies without long pauses, or request less at a time")
)

var errInputBusy = katakv.Exhaustedf("this node holds too many bytes of unfinished commands; nothing was changed: " +
	"try again later")

// recordRefusal records err under a command, if it is a refusal at a limit. A nil spec means the whole connection.
func (s *statistics) recordRefusal(spec *command.Spec, err *katakv.Error) {
	if !refusals.Is(err) {
		return
	}
	name := refusals.Connection
	if spec != nil {
		name = spec.FullName()
	}
	s.server.config.Refusals.Record(name, s.status.net.RemoteAddr().String(), err)
}

// RecordTooManyClients records that a client was refused at [Server.ConnectionLimit].
func (s *Server) RecordTooManyClients(client net.Addr) {
	raise := fmt.Sprintf("the open file limit (ulimit -n) to allow up to %d", DefaultMaxConnections)
	if s.config.Directives != nil {
		raise = "maxclients, and the open file limit (ulimit -n) if necessary"
	}
	open, limit := s.config.Open.Load(), s.config.MaxOpen.Load()
	err := katakv.Exhaustedf("too many clients, maxclients is %d: pool connections, or raise %s", limit, raise)
	if open < limit {
		err = katakv.Exhaustedf("too many clients, the node has no memory for more than %d: "+
			"pool connections, or give it more memory", open)
	}
	s.config.Refusals.Record(refusals.Connection, client.String(), err)
}
