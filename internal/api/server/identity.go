package server

import (
	"net"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
)

// identity authenticates the client of a connection, and checks its commands against the ACL rules.
type identity struct {
	server      *Server
	sequencer   interface{ End() }
	status      *clientStatus
	push        *pubsub.Client
	parser      interface{ setSignedOut(bool) }
	transaction *transaction // for the context in the ACL log

	// remote is set on a protected port for a client on another machine.
	remote bool
	permissions
}

// init restricts a client on another machine in protected mode, until there is a cluster map.
func (i *identity) init(nc net.Conn) {
	protected := i.server.config.Protected && !isUnix(nc)
	i.remote = protected && auth.IsRemote(nc.RemoteAddr().String(), i.server.Addr().String())
	i.restricted = i.remote
	i.parser.setSignedOut(i.signedOut())
}

// permissions are the user of a connection, and what the user may do.
type permissions struct {
	// epoch is that of the cluster map from which the rest was read; zero: there was no map yet.
	epoch katakv.Epoch
	// user is nil while the client is not authenticated. Clients begin as the default user if that one needs no
	// password.
	user *access.User
	// restricted says that some commands or keys are forbidden. If not, commands are not checked at all.
	restricted bool
	// changed is set if the cluster map has changed the permissions since the present batch was parsed.
	changed bool
}

// Limits for clients that have not authenticated: enough to do so, and little memory for each.
const (
	maxSignedOutArgs  = 64
	maxSignedOutBytes = 16 << 10
)

var (
	errNoAuth = katakv.Errorf(katakv.CodeAuth, "Authentication required.")
	errGone   = katakv.Errorf(katakv.CodeAuth, "this user was removed: reconnect as another user")
)

// signedOut reports whether the client must authenticate first.
func (i *permissions) signedOut() bool { return i.restricted && i.user == nil }

// current reports whether the client's permissions were read from the present cluster map.
func (i *permissions) current(topology *router.Topology) bool {
	return topology.Map == nil || topology.Map.Epoch == i.epoch
}

// permits is like checkAccess, but logs no denial.
func (i *permissions) permits(spec *command.Spec, args [][]byte) bool {
	user := i.user
	return !i.restricted || user != nil && user.Check(spec, args).Reason == access.Allowed
}

// users returns the users of the newest cluster map.
func (i *identity) users() *auth.Users {
	return i.server.auth.Users(i.server.config.Backend.Topology().Map)
}

// update is refresh unless the permissions are current.
func (i *identity) update(topology *router.Topology) bool {
	return i.current(topology) || i.refresh(topology.Map)
}

// refresh reloads the connection's ACL user from a new cluster map. An unauthenticated client becomes the
// default user if that needs no password. It returns false if the user was removed: then the connection must end.
func (i *identity) refresh(m *placement.Map) bool {
	users, user := i.server.auth.Users(m), i.user
	if user != nil {
		if user = users.Current(user); user == nil {
			return false
		}
	}
	if user == nil {
		user = i.anonymousUser(users)
	}
	i.epoch = m.Epoch
	i.changed = i.changed || user != i.user || user == nil
	i.switchUser(user)
	return true
}

// anonymousUser returns the default user if a client may use it without authenticating, or nil.
func (i *identity) anonymousUser(users *auth.Users) *access.User {
	if user := users.Default(); user.NeedsNoPassword() && !i.deniedRemote(user) {
		return user
	}
	return nil
}

// deniedRemote reports whether the port refuses this user to the client because it is on another machine.
func (i *identity) deniedRemote(user *access.User) bool {
	return i.remote && i.server.auth.DeniesRemote(user, i.status.net.RemoteAddr().String())
}

// notSignedInError returns the error for commands of a client that has not authenticated.
func (i *identity) notSignedInError() *katakv.Error {
	if i.epoch == 0 || i.users().Default().NeedsNoPassword() {
		return i.remoteDeniedError()
	}
	return errNoAuth
}

// remoteDeniedError returns the error for clients that deniedRemote refuses.
func (i *identity) remoteDeniedError() *katakv.Error {
	if i.epoch == 0 {
		return router.ErrNoCluster
	}
	return auth.ErrRemoteDenied
}

// switchUser makes user the connection's ACL user; nil: the client is not authenticated. Unauthenticated clients have
// lower parser limits, so the limits are updated when that state changes.
func (i *identity) switchUser(user *access.User) {
	i.user, i.restricted = user, user == nil || !user.HasFullAccess()
	i.push.Update(user, i.status.profile().protocol)
	i.parser.setSignedOut(i.signedOut())
	name := katakv.DefaultUser
	if user != nil {
		name = user.Name()
	}
	i.status.withInfo(func(s *connInfo) { s.user = name })
}

// checkAccess returns an error if the client's ACL user may not run a command, and records the denial in the ACL log.
// Unauthenticated clients may run only commands such as AUTH and HELLO.
func (i *identity) checkAccess(spec *command.Spec, args [][]byte) *katakv.Error {
	if !i.restricted {
		return nil
	}
	user := i.user
	if user == nil {
		if spec.Flags.Has(command.SpecNoAuth) {
			return nil
		}
		return i.notSignedInError()
	}
	v := user.Check(spec, args)
	if v.Reason == access.Allowed {
		return nil
	}
	i.server.recorder.LogDenial(i.status, v.Reason, v.Object, user.Name(), i.denialContext())
	return v.Error(user)
}

func (i *identity) denialContext() monitoring.DenialContext {
	if i.transaction.open {
		return monitoring.InMulti
	}
	return monitoring.AtTopLevel
}

// signIn authenticates the client for AUTH or HELLO, and reports whether that succeeded. Otherwise it writes the error,
// after a delay if there were several wrong passwords.
func (r *request) signIn(name string, password []byte) bool {
	if r.identity.epoch == 0 { // no cluster map yet: any password would match, and outlast the creation of users
		r.Error(router.ErrNoCluster)
		return false
	}
	address := r.link.net.RemoteAddr().String()
	user, err := r.server.auth.SignIn(r.server.ctx, r.identity.users(), address, name, password)
	if err != nil {
		spelling := string(r.Args[0]) // as in Redis
		if !strings.EqualFold(spelling, r.Spec.Name) {
			spelling = r.Spec.Name // the new name of a renamed command is a secret
		}
		r.server.recorder.LogDenial(r.status, monitoring.DeniedAuth, spelling, name, r.identity.denialContext())
		r.W.Error("WRONGPASS " + err.Error())
		return false
	}
	if r.identity.deniedRemote(user) {
		r.Error(r.identity.remoteDeniedError())
		return false
	}
	r.identity.switchUser(user)
	return true
}

// signOut returns the client to the user that new connections have.
func (i *identity) signOut() {
	if i.epoch != 0 { // without a cluster, a connection has no user
		i.switchUser(i.anonymousUser(i.users()))
	}
}

// logScriptDenial adds a call that was forbidden to a script to the ACL log.
func (i *identity) logScriptDenial(d scripting.Denial) {
	user := i.user.Name()
	i.server.recorder.LogDenial(i.status, access.Reason(d.Reason), d.Object, user, monitoring.InScript)
}
