package server

import (
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
)

// identity is the user of a connection, and what the user may do.
type identity struct {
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
func (i *identity) signedOut() bool { return i.restricted && i.user == nil }

// current reports whether the client's permissions were read from the present cluster map.
func (i *identity) current(topology *router.Topology) bool {
	return topology.Map == nil || topology.Map.Epoch == i.epoch
}

// permits is like checkAccess, but logs no denial.
func (i *identity) permits(spec *command.Spec, args [][]byte) bool {
	user := i.user
	return !i.restricted || user != nil && user.Check(spec, args).Reason == access.Allowed
}

// users returns the users of the newest cluster map.
func (c *conn) users() *auth.Users {
	return c.server.auth.Users(c.server.config.Backend.Topology().Map)
}

// refreshIdentity reloads the connection's ACL user from a new cluster map. An unauthenticated client becomes the
// default user if that needs no password. It returns false if the user was removed: then the connection must end.
func (c *conn) refreshIdentity(m *placement.Map) bool {
	users, user := c.server.auth.Users(m), c.identity.user
	if user != nil {
		if user = users.Current(user); user == nil {
			return false
		}
	}
	if user == nil {
		user = c.anonymousUser(users)
	}
	c.identity.epoch = m.Epoch
	c.identity.changed = c.identity.changed || user != c.identity.user || user == nil
	c.switchUser(user)
	return true
}

// anonymousUser returns the default user if a client may use it without authenticating, or nil.
func (c *conn) anonymousUser(users *auth.Users) *access.User {
	if user := users.Default(); user.NeedsNoPassword() && !c.deniedRemote(user) {
		return user
	}
	return nil
}

// deniedRemote reports whether the port refuses this user to the client because it is on another machine.
func (c *conn) deniedRemote(user *access.User) bool {
	return c.remote && c.server.auth.DeniesRemote(user, c.net.RemoteAddr().String())
}

// notSignedInError returns the error for commands of a client that has not authenticated.
func (c *conn) notSignedInError() *katakv.Error {
	if c.identity.epoch == 0 || c.users().Default().NeedsNoPassword() {
		return c.remoteDeniedError()
	}
	return errNoAuth
}

// remoteDeniedError returns the error for clients that deniedRemote refuses.
func (c *conn) remoteDeniedError() *katakv.Error {
	if c.identity.epoch == 0 {
		return router.ErrNoCluster
	}
	return auth.ErrRemoteDenied
}

// switchUser makes user the connection's ACL user; nil: the client is not authenticated. Unauthenticated clients have
// lower parser limits, so the limits are updated when that state changes.
func (c *conn) switchUser(user *access.User) {
	was := c.identity.signedOut()
	c.identity.user, c.identity.restricted = user, user == nil || !user.HasFullAccess()
	c.push.Update(user, c.protocol)
	if is := c.identity.signedOut(); is != was {
		c.parser.SetLimits(c.parserLimits())
	}
	name := katakv.DefaultUser
	if user != nil {
		name = user.Name()
	}
	c.status.withInfo(func(s *connInfo) { s.user = name })
}

// parserLimits returns limits that every valid key and value fits in. Unauthenticated clients have lower ones, so that
// they can use little memory.
func (c *conn) parserLimits() resp.Limits {
	l := resp.DefaultLimits()
	l.MaxBulkBytes = max(c.limits.MaxKeyBytes, c.limits.MaxValueBytes+command.MaxValueOverhead)
	l.MaxCommandBytes = c.server.config.MaxCommandBytes
	if c.identity.signedOut() {
		l.MaxArgs, l.MaxBulkBytes = maxSignedOutArgs, maxSignedOutBytes
	}
	return l
}

// checkAccess returns an error if the client's ACL user may not run a command, and records the denial in the ACL log.
// Unauthenticated clients may run only commands such as AUTH and HELLO.
func (c *conn) checkAccess(spec *command.Spec, args [][]byte) *katakv.Error {
	if !c.identity.restricted {
		return nil
	}
	user := c.identity.user
	if user == nil {
		if spec.Flags.Has(command.SpecNoAuth) {
			return nil
		}
		return c.notSignedInError()
	}
	v := user.Check(spec, args)
	if v.Reason == access.Allowed {
		return nil
	}
	c.server.recorder.LogDenial(&c.status, v.Reason, v.Object, user.Name(), c.denialContext())
	return v.Error(user)
}

func (c *conn) denialContext() monitoring.DenialContext {
	if c.transaction.open {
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
	user, err := r.server.auth.SignIn(r.server.ctx, r.users(), r.net.RemoteAddr().String(), name, password)
	if err != nil {
		spelling := string(r.Args[0]) // as in Redis
		if !strings.EqualFold(spelling, r.Spec.Name) {
			spelling = r.Spec.Name // the new name of a renamed command is a secret
		}
		r.server.recorder.LogDenial(&r.status, monitoring.DeniedAuth, spelling, name, r.denialContext())
		r.W.Error("WRONGPASS " + err.Error())
		return false
	}
	if r.deniedRemote(user) {
		r.Error(r.remoteDeniedError())
		return false
	}
	r.switchUser(user)
	return true
}

// signOut returns the client to the user that new connections have.
func (c *conn) signOut() {
	if c.identity.epoch != 0 { // without a cluster, a connection has no user
		c.switchUser(c.anonymousUser(c.users()))
	}
}

// logScriptDenial adds a call that was forbidden to a script to the ACL log.
func (c *conn) logScriptDenial(d scripting.Denial) {
	user := c.identity.user.Name()
	c.server.recorder.LogDenial(&c.status, access.Reason(d.Reason), d.Object, user, monitoring.InScript)
}
