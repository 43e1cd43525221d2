package server

import (
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/store/syntax"
)

// ping answers PING [message]. A RESP2 subscriber gets an array in the shape of a message, as in Redis.
func (r *request) ping() {
	switch {
	case len(r.Args) <= 2 && r.output.protocol == resp.Protocol2 && r.push.Subscribed():
		r.W.ArrayHeader(2)
		r.W.BulkString("pong")
		r.W.Bulk(slices.Concat(r.Args[1:]...))
	case len(r.Args) == 1:
		r.W.SimpleString("PONG")
	case len(r.Args) == 2:
		r.W.Bulk(r.Args[1])
	default:
		r.Fail("wrong number of arguments for 'ping' command")
	}
}

func (r *request) echo() { r.W.Bulk(r.Args[1]) }

// auth answers AUTH [username] password. Without a name it authenticates the default user.
func (r *request) auth() {
	name, password := []byte(katakv.DefaultUser), r.Args[len(r.Args)-1]
	switch len(r.Args) {
	case 2:
		// Redis's error for a needless password. Remote clients in protected mode, and clients of a node without a
		// cluster (epoch 0), are left to signIn, which has more specific errors for them.
		if r.identity.users().Default().AnyPassword() && !r.identity.remote && r.identity.epoch != 0 {
			r.Fail("AUTH <password> called without any password configured for the default user. " +
				"Are you sure your configuration is correct?")
			return
		}
	case 3:
		name = r.Args[1]
	default:
		r.Fail("syntax error")
		return
	}
	if r.signIn(string(name), password) {
		r.OK()
	}
}

func (r *request) quit() {
	r.sequencer.End()
	r.OK()
}

// reset answers RESET: it restores the protocol, database, read options, reply mode, name and user of a new connection,
// and ends its subscriptions and transaction.
func (r *request) reset() {
	r.push.Reset() // first, or a message could be held back for the new protocol, and follow the reply
	r.setProtocol(resp.Protocol2)
	r.setReadOnly(false)
	r.setNoTouch(false)
	r.setNoEvict(false)
	r.routing.crossSlotOn, r.routing.perShardOrder = false, false
	r.setDatabase(0)
	r.transaction.end()
	r.endWatch()
	r.routing.reads, r.submitter.Session = readState{}, session.Session{}
	r.status.withInfo(func(s *connInfo) { s.name = "" })
	r.identity.signOut()
	if r.output.replyMode.off {
		r.w.discardEncoded() // the replies so far are still suppressed
		r.output.replyMode = replyMode{}
	}
	r.W.SimpleString("RESET")
}

// markReadOnly is READONLY and READWRITE. A read-only connection may read the local replicas: see [routing.mode].
func (r *request) markReadOnly() {
	r.setReadOnly(r.Spec.Name == "readonly")
	r.OK()
}

func (r *request) setReadOnly(on bool) {
	r.routing.readOnly = on
	r.status.withInfo(func(s *connInfo) { s.readOnly = on })
}

// hello answers HELLO [protover [AUTH user password] [SETNAME name]]. The protocol and the name change only if the
// client is authenticated afterwards.
func (r *request) hello() {
	protocol := r.output.protocol
	if len(r.Args) > 1 {
		n, ok := syntax.ParseInt(r.Args[1])
		if !ok {
			r.Fail("Protocol version is not an integer or out of range")
			return
		}
		if n != resp.Protocol2 && n != resp.Protocol3 {
			r.W.Error("NOPROTO unsupported protocol version")
			return
		}
		protocol = int(n)
	}
	o, message := readHello(r.Args)
	if message != "" {
		r.Fail(message)
		return
	}
	if o.signIn && !r.signIn(string(o.user), o.password) {
		return
	}
	if r.identity.signedOut() {
		if err := r.identity.notSignedInError(); err.Code != katakv.CodeAuth {
			r.Error(err)
			return
		}
		r.W.Error("NOAUTH HELLO must be called with the client already authenticated, " +
			"otherwise the HELLO <proto> AUTH <user> <pass> option " +
			"can be used to authenticate the client and select the RESP protocol version at the same time")
		return
	}
	r.setProtocol(protocol)
	if o.named {
		r.status.withInfo(func(s *connInfo) { s.name = o.name })
	}
	r.writeHello()
}

// helloOptions are the options that may follow the protocol version.
type helloOptions struct {
	user, password []byte
	name           string
	signIn, named  bool
}

// readHello reads the options of HELLO. If they are wrong, message is the error.
func readHello(args [][]byte) (o helloOptions, message string) {
	for i := 2; i < len(args); i++ {
		option, left := strings.ToLower(string(args[i])), len(args)-i-1
		switch {
		case option == "auth" && left >= 2:
			o.user, o.password, o.signIn = args[i+1], args[i+2], true
			i += 2
		case option == "setname" && left >= 1:
			i++
			o.name, o.named = string(args[i]), true
			if !validClientName(o.name) {
				return o, badClientName
			}
		default:
			return o, "Syntax error in HELLO option '" + control.Printable(args[i]) + "'"
		}
	}
	return o, ""
}

// writeHello writes HELLO's reply in the protocol chosen.
func (r *request) writeHello() {
	r.W.MapHeader(7)
	r.W.Strings("server", "redis")
	r.W.Strings("version", RedisVersion)
	r.W.IntField("proto", int64(r.output.protocol))
	r.W.IntField("id", int64(r.status.id))
	r.W.Strings("mode", r.server.modeName())
	r.W.Strings("role", r.server.info.RoleName())
	r.W.BulkString("modules")
	r.server.info.ListModules(&r.Request)
}

// setProtocol changes the protocol for this reply and all that follow.
func (r *request) setProtocol(protocol int) {
	r.output.protocol = protocol
	r.W.SetProtocol(protocol)
	r.push.Update(r.identity.user, protocol)
	r.status.withInfo(func(s *connInfo) { s.protocol = protocol })
}
