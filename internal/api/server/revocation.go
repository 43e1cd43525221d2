package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// Permissions are checked when a command is parsed. A command may then wait: for elements, for the end of CLIENT PAUSE,
// or for its client to read earlier replies. This file applies changes of users to such commands.

// EnforceUsers ends the blocked commands that the current cluster map forbids, and disconnects forbidden subscribers,
// and the monitors of deleted users. When it returns, none of those commands can take an element any more.
func (s *Server) EnforceUsers() {
	var revoked []*blockingCall
	for _, c := range s.connections() {
		if w := c.blockingCall.Load(); w != nil && !s.stillPermits(w.user, &w.op) {
			w.revoke()
			revoked = append(revoked, w)
		}
		if c.push.Revoked() {
			c.dismiss()
		}
	}
	for _, w := range revoked {
		<-w.ended
	}
}

// currentUser returns the version of a user in the current cluster map, or nil if the user was deleted.
func (s *Server) currentUser(was *access.User) *access.User {
	return s.auth.Users(s.config.Backend.Topology().Map).Current(was)
}

// stillPermits reports whether an operation that was permitted to a version of a user is permitted now.
func (s *Server) stillPermits(was *access.User, op *command.Operation) bool {
	user := s.currentUser(was)
	return user == was || user != nil && user.CheckOperation(op).Reason == access.Allowed
}

// revocationError logs and returns the error for an operation whose user lost the permission while it waited. The
// connection of a deleted user closes after its replies.
func (c *conn) revocationError(op *command.Operation) *katakv.Error {
	user := c.server.currentUser(c.identity.user)
	if user == nil {
		c.closing = true
		return errGone
	}
	v := user.CheckOperation(op)
	if v.Reason == access.Allowed { // granted again meanwhile
		return katakv.Errorf(katakv.CodeNoPermission, "the permission was revoked while the command waited: retry")
	}
	c.server.recorder.LogDenial(&c.status, v.Reason, v.Object, user.Name(), c.denialContext())
	return v.Error(user)
}

// latestUser is currentUser for the connection's user, which is only refreshed between batches.
func (c *conn) latestUser() *access.User {
	if c.identity.user == nil || c.identity.current(c.server.config.Backend.Topology()) {
		return c.identity.user
	}
	return c.server.currentUser(c.identity.user)
}

// permittedCalls returns the leading calls that are still permitted, in case the user's ACL rules have changed since
// the calls were parsed. Nothing is checked if the user is unchanged.
func (c *conn) permittedCalls(calls []router.Call) []router.Call {
	user := c.latestUser()
	for i := 0; i < len(calls) && user != c.identity.user; i++ {
		if user == nil || user.CheckOperation(&calls[i].Operation).Reason != access.Allowed {
			return calls[:i]
		}
	}
	return calls
}

// recheckAccess checks the permissions for the request and the queued commands again, if the cluster map has changed
// since they were checked. The user's ACL rules may have changed while the request waited. If the user was deleted, the
// connection closes.
func (r *request) recheckAccess(queued []queuedCommand) (err *katakv.Error) {
	topology := r.server.config.Backend.Topology()
	if r.identity.current(topology) {
		return nil
	}
	if !r.refreshIdentity(topology.Map) {
		r.closing = true
		return errGone
	}
	err = r.checkAccess(r.Spec, r.Args)
	for i := 0; i < len(queued) && err == nil; i++ {
		err = r.checkAccess(queued[i].spec, queued[i].args)
	}
	return err
}

// rejectedAfterWait writes an error if the permission for a control command was revoked since it was parsed, and
// reports whether it did. Like any rejected command, it makes an open transaction fail; a rejected EXEC ends it.
func (r *request) rejectedAfterWait() bool {
	if !r.Failed(r.recheckAccess(nil)) {
		return false
	}
	if r.transaction.fail(); r.Spec == execSpec {
		r.transaction.end()
	}
	return true
}
