package startupserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// maxArgs and maxArgBytes suffice for a handshake. The parser skips larger commands without storing them.
	maxArgs, maxArgBytes = 64, 16 << 10

	readBytes   = 4 << 10
	acceptRetry = 100 * time.Millisecond

	errLoading = "LOADING Redis is loading the dataset in memory" // Redis's words, which some clients compare
	errNoAuth  = "NOAUTH Authentication required."
)

// Config describes the server that will follow.
type Config struct {
	Listener net.Listener
	Logger   *slog.Logger
	// Users include the default user.
	Users          []*access.User
	ProtectedMode  bool
	Renames        *access.Renames
	MaxConnections int
}

// Serve answers Redis clients while the node loads data: they can authenticate and read INFO, and get the error LOADING
// for other commands. When ctx ends, it closes the listener and all connections, and clients reconnect to the real
// server.
func Serve(ctx context.Context, config Config) {
	// The authenticator takes its users from a cluster map, which the node does not have yet.
	m := new(placement.Map)
	for _, user := range config.Users {
		m.Users = append(m.Users, *user.Record())
	}
	slices.SortFunc(m.Users, func(a, b placement.User) int { return strings.Compare(a.Name, b.Name) })
	authenticator := auth.New(config.Logger)
	users := authenticator.Users(m)

	var group sync.WaitGroup
	var open atomic.Int64
	defer group.Wait()
	context.AfterFunc(ctx, func() { _ = config.Listener.Close() })
	for ctx.Err() == nil {
		nc, err := config.Listener.Accept()
		if err != nil {
			clock.SleepUnless(ctx.Done(), acceptRetry)
			continue
		}
		if open.Add(1) > int64(config.MaxConnections) {
			open.Add(-1)
			_ = nc.Close()
			continue
		}
		group.Go(func() {
			defer open.Add(-1)
			defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
			if config.ProtectedMode && users.Default().AnyPassword() && !server.IsLocal(nc) {
				server.Refuse(nc, server.DeniedText)
				return
			}
			c := conn{
				net: nc, out: resp.NewWriter(nil, resp.Protocol2), renames: config.Renames,
				authenticator: authenticator, users: users, authenticated: users.Default().NeedsNoPassword(),
			}
			c.serve(ctx)
		})
	}
}

// conn is one client's connection.
type conn struct {
	net           net.Conn
	out           *resp.Writer
	renames       *access.Renames
	authenticator *auth.Authenticator
	users         *auth.Users

	authenticated, closing bool
}

// serve answers one client's commands while the node loads data, until the client quits or the connection fails. The
// parser's limits are low, because only handshakes need their arguments.
func (c *conn) serve(ctx context.Context) {
	defer c.net.Close()
	limits := resp.DefaultLimits()
	limits.MaxArgs, limits.MaxBulkBytes = maxArgs, maxArgBytes
	parser := resp.NewParser(limits)
	for !c.closing {
		n, err := c.net.Read(parser.Space(readBytes))
		if parser.Commit(n); err != nil {
			return
		}
		c.answerAll(ctx, parser)
		if _, err := c.net.Write(c.out.Bytes()); err != nil {
			return
		}
		c.out.Reset()
	}
}

// answerAll answers the complete commands in the parser. A command over the parser's low limits is not part of a
// handshake, so it gets LOADING like any data command. A protocol error closes the connection.
func (c *conn) answerAll(ctx context.Context, parser *resp.Parser) {
	for !c.closing {
		args, err := parser.Next()
		_, tooLarge := errors.AsType[*resp.TooLargeError](err)
		switch {
		case err == nil:
			c.answer(ctx, args)
		case tooLarge:
			c.out.Error(errLoading)
		case errors.Is(err, resp.ErrIncomplete):
			return
		default:
			c.out.Error("ERR " + err.Error())
			c.closing = true
		}
	}
}

// answer replies to one command while the node loads data. Only handshake commands and INFO succeed, so that clients
// can connect. The others get the error LOADING, on which clients wait and retry.
func (c *conn) answer(ctx context.Context, args [][]byte) {
	name := ""
	// A command that rename-command has hidden keeps the empty name, and so matches no command below.
	if c.renames.Translate(args) {
		name = strings.ToLower(string(args[0]))
	}
	switch {
	case name == "quit":
		c.out.SimpleString("OK")
		c.closing = true
	case name == "auth" && len(args) == 2:
		c.replyOK(c.authenticate(ctx, katakv.DefaultUser, args[1]))
	case name == "auth" && len(args) == 3:
		c.replyOK(c.authenticate(ctx, string(args[1]), args[2]))
	case name == "hello":
		c.hello(ctx, args)
	case !c.authenticated:
		c.out.Error(errNoAuth)
	case name == "info":
		c.out.Verbatim("txt", fmt.Sprintf("# Server\r\nredis_version:%s\r\nredis_mode:standalone\r\n\r\n"+
			"# Persistence\r\nloading:1\r\n\r\n# Replication\r\nrole:master\r\n", server.RedisVersion))
	case name == "select" || name == "client" && len(args) > 1 && hasPrefixFold(args[1], "set"):
		c.replyOK(true) // SETNAME and SETINFO; none has an effect, as the connection will never read a key
	default:
		c.out.Error(errLoading)
	}
}

func hasPrefixFold(word []byte, prefix string) bool {
	return strings.HasPrefix(strings.ToLower(string(word)), prefix)
}

func (c *conn) replyOK(succeeded bool) {
	if succeeded {
		c.out.SimpleString("OK")
	}
}

// authenticate checks a password, and writes the error if it is wrong.
func (c *conn) authenticate(ctx context.Context, name string, password []byte) bool {
	if _, err := c.authenticator.SignIn(ctx, c.users, c.net.RemoteAddr().String(), name, password); err != nil {
		c.out.Error("WRONGPASS " + err.Error())
		return false
	}
	c.authenticated = true
	return true
}

// hello is HELLO [protocol [AUTH user password] [SETNAME name]].
func (c *conn) hello(ctx context.Context, args [][]byte) {
	protocol := c.out.Protocol()
	if len(args) > 1 {
		known := map[string]int{"2": resp.Protocol2, "3": resp.Protocol3}
		if protocol = known[string(args[1])]; protocol == 0 {
			c.out.Error("NOPROTO unsupported protocol version")
			return
		}
	}
	for i := 2; i+2 < len(args); i += 2 { // SETNAME has one argument, and may come first
		if strings.EqualFold(string(args[i]), "auth") {
			if !c.authenticate(ctx, string(args[i+1]), args[i+2]) {
				return
			}
			break
		}
	}
	if !c.authenticated {
		c.out.Error(errNoAuth)
		return
	}
	c.out.SetProtocol(protocol)
	c.out.MapHeader(7)
	c.out.Strings("server", "redis", "version", server.RedisVersion)
	c.out.IntField("proto", int64(protocol))
	c.out.IntField("id", 0)
	c.out.Strings("mode", "standalone", "role", "master", "modules")
	c.out.ArrayHeader(0)
}
