package server

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server/parameters"
	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Directives are the parts of a Redis configuration that change how a port behaves. The ports of a node share them.
type Directives struct {
	// ProtectedMode refuses all connections except local ones while the default user has the flag nopass. Unlike
	// Config.Protected, it does so whatever that user may do, and also for other users.
	ProtectedMode atomic.Bool
	// Renames must not be nil.
	Renames *access.Renames
	// Databases limits the numbers of databases, and MaxBulkBytes the size of a value.
	Databases, MaxBulkBytes int
	// DebugCommand says who may use DEBUG: "no", "local" or "yes".
	DebugCommand string
	// AllChannels gives new users access to all pub/sub channels.
	AllChannels bool
	// ACLFile is nil if there is none.
	ACLFile ACLFile
	// ACLLoaded, unless nil, is called once ACL LOAD has committed the users.
	ACLLoaded func(users []*access.User) error
	// Savers write snapshots into Redis's files.
	Savers *bgsave.Cluster
	// Shutdown asks the node to stop, and returns at once. It takes over the connection of the client that has asked.
	Shutdown func(how bgsave.Shutdown, client net.Conn)
	// Reported has further parameters for CONFIG.
	Reported parameters.Directives
}

// ACLFile is the file of ACL LOAD and ACL SAVE.
type ACLFile interface {
	// Users reads all users, including the default user.
	Users() ([]*access.User, error)
	Save(users []*access.User) error
}

// useDirectives applies Config.Directives to a new server and to its parameters.
func (s *Server) useDirectives(table *parameters.Config) {
	d := s.config.Directives
	if d == nil {
		return
	}
	if !d.Renames.Empty() {
		s.renames = d.Renames
	}
	table.SharedMaxMemory, table.ProtectedMode, table.Directives = true, &d.ProtectedMode, d.Reported
	table.Savers = d.Savers
}

// Configure sets parameters as CONFIG SET does; see [parameters.Table.Configure].
func (s *Server) Configure(values map[string]string) error { return s.parameters.Configure(values) }

// DeniedText is the last reply to a client that protected mode refuses. Clients recognize its first word.
const DeniedText = "-DENIED protected mode is on and the default user has no password, so only loopback and Unix " +
	"socket connections are accepted. Set requirepass, or set 'protected-mode no' in a trusted network.\r\n"

// deniesRemote reports whether protected mode refuses a new connection.
func (s *Server) deniesRemote(nc net.Conn) bool {
	d := s.config.Directives
	return d != nil && d.ProtectedMode.Load() && !IsLocal(nc) &&
		s.auth.Users(s.config.Backend.Topology().Map).Default().AnyPassword()
}

// IsLocal reports whether a client is local as Redis defines it: it uses a Unix socket or a loopback address.
func IsLocal(nc net.Conn) bool {
	if isUnix(nc) {
		return true
	}
	from, err := netip.ParseAddrPort(nc.RemoteAddr().String())
	return err == nil && from.Addr().Unmap().IsLoopback()
}

// Refuse sends an error to a new connection that is not admitted, and closes it once the client could read the error.
// It takes up to a few seconds.
func Refuse(nc net.Conn, text string) {
	s := clientSocket{socket.Wrap(nc)}
	if _, detects := nc.(socket.ProtocolDetector); detects { // the first read makes the TLS handshake
		_ = s.SetReadDeadline(deadline(lingerTimeout))
		_, _ = s.Read(make([]byte, 1))
	}
	s.writeRaw(text)
	s.linger()
	_ = s.Close()
}

var errDebugDisabled = syntax.Invalidf("DEBUG command not allowed: set enable-debug-command in the configuration, " +
	"and restart")

// resolve is [command.Resolve] with the directives applied. It may change args[0].
func (c *collector) resolve(args [][]byte) (*command.Spec, *katakv.Error) {
	if c.server.config.Directives == nil {
		return command.Resolve(args)
	}
	return c.resolveWithDirectives(args)
}

var (
	debugSpec, _    = command.Lookup([]byte("debug"))
	shutdownSpec, _ = command.Lookup([]byte("shutdown"))
	bgsaveSpec, _   = command.Lookup([]byte("bgsave"))
	rewriteSpec, _  = command.Lookup([]byte("bgrewriteaof"))
	aclSpec, _      = command.Lookup([]byte("acl"))
)

// resolveWithDirectives looks up a command under `katakv redis-server`, whose Redis configuration can rename or disable
// commands and restrict DEBUG. It also accepts some commands that [command.Resolve] rejects. It may change args[0].
func (c *collector) resolveWithDirectives(args [][]byte) (*command.Spec, *katakv.Error) {
	d := c.server.config.Directives
	if !d.Renames.Translate(args) {
		return nil, command.UnknownCommand(args)
	}
	spec, refusal := command.Resolve(args)
	switch {
	case refusal != nil:
		if enabled := d.enables(args); enabled != nil {
			return enabled, nil
		}
		return spec, refusal
	case spec.Parent() == debugSpec && d.DebugCommand != "yes":
		if d.DebugCommand != "local" || !IsLocal(c.stats.status.net.Conn.Conn) {
			return nil, errDebugDisabled
		}
	}
	return spec, d.Renames.CheckIndirect(spec, args)
}

// enables returns the command that args name if only `katakv redis-server` accepts it: SHUTDOWN, BGSAVE,
// BGREWRITEAOF, and ACL LOAD and ACL SAVE if there is an ACL file. Otherwise it returns nil.
func (d *Directives) enables(args [][]byte) *command.Spec {
	spec, _ := command.Lookup(args[0])
	if spec == shutdownSpec || spec == bgsaveSpec || spec == rewriteSpec && len(args) == 1 {
		return spec
	}
	if spec == aclSpec && len(args) == 2 && d.ACLFile != nil {
		if sub, ok := spec.Subcommand(args[1]); ok && (sub.Name == "load" || sub.Name == "save") {
			return sub
		}
	}
	return nil
}

// setUser returns the plan for ACL SETUSER. With the directive acl-pubsub-default allchannels, each "reset" rule also
// grants all channels. A new user is given a leading "reset", so that it gets them too.
func (s *Server) setUser(name string, modifiers [][]byte) auth.Plan {
	if d := s.config.Directives; d == nil || !d.AllChannels {
		return auth.SetUser(name, modifiers)
	}
	return func(users *auth.Users) ([]placement.UserChange, error) {
		rules := modifiers
		if users.Find(name) == nil {
			rules = slices.Concat([][]byte{[]byte("reset")}, modifiers)
		}
		return auth.SetUser(name, access.ResetToAllChannels(rules))(users)
	}
}

// aclLoad is ACL LOAD. A file with an error changes nothing.
func (r *request) aclLoad() {
	s := r.server
	users, err := s.config.Directives.ACLFile.Users()
	if err == nil {
		err = s.auth.Replace(s.ctx, s.config.Backend, users, r.changedBy()...)
	}
	if loaded := s.config.Directives.ACLLoaded; err == nil && loaded != nil {
		err = loaded(users)
	}
	if err != nil {
		r.Error(err)
		return
	}
	r.OK()
}

// aclSave is ACL SAVE.
func (r *request) aclSave() {
	if err := r.server.config.Directives.ACLFile.Save(r.latestUsers().All()); err != nil {
		r.Fail(fmt.Sprintf("failed to save the ACL file: %v; the server must be able to write to its directory", err))
		return
	}
	r.OK()
}
