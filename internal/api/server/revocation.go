package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// Permissions are checked when a command is parsed. A command may then wait: for elements, for the end of CLIENT PAUSE,
// or for its client to read earlier replies. This file applies changes of users to such commands.

// EnforceUsers ends the blocked commands that the current cluster map forbids, and disconnects forbidden subscribers,
// and the monitors of deleted users. When it returns, none of those commands can take an element any more.
func (s *Server) EnforceUsers() {
	var revoked []*blockingCall
	for _, c := range s.connections() {
		if w := c.status.blockingCall.Load(); w != nil && s.hasRevoked(w) {
			w.revoke()
			revoked = append(revoked, w)
		}
		if c.push.Revoked() {
			c.link.dismiss()
		}
	}
	for _, w := range revoked {
		<-w.ended
	}
}

// hasRevoked reports whether the current cluster map forbids a blocked command.
func (s *Server) hasRevoked(w *blockingCall) bool {
	user := s.auth.Users(s.config.Backend.Topology().Map).Current(w.user)
	now := permissions{user: user, restricted: true, changed: user != w.user}
	return !now.stillPermits(&w.op)
}

// stillPermits reports whether an operation that was permitted when it was parsed is permitted now.
func (i *permissions) stillPermits(op *command.Operation) bool {
	return !i.changed || i.permits(op.Spec, op.Args)
}

// mayHaveChanged reports whether commands that were permitted when they were parsed need a recheck.
func (i *identity) mayHaveChanged() bool {
	return i.changed || !i.current(i.server.config.Backend.Topology())
}

// recheck must precede the execution of a command that may have waited. It brings the connection's user up to date, and
// returns an error if that forbids the command. The connection of a deleted user closes after its replies.
func (i *identity) recheck(op *command.Operation) *katakv.Error {
	exists := i.update(i.server.config.Backend.Topology())
	if !exists {
		i.sequencer.End()
		return errGone
	}
	if i.stillPermits(op) {
		return nil
	}
	return i.checkAccess(op.Spec, op.Args)
}

// recheckRequest is recheck for the request, and for the commands that MULTI has queued.
func (r *request) recheckRequest() *katakv.Error {
	err := r.identity.recheck(&command.Operation{Spec: r.Spec, Args: r.Args})
	for queued := r.transaction.commands; len(queued) > 0 && err == nil && r.identity.changed; queued = queued[1:] {
		err = r.identity.recheck(&command.Operation{Spec: queued[0].spec, Args: queued[0].args})
	}
	return err
}

// rejectedAfterWait writes an error if the permission for a control command was revoked since it was parsed, and
// reports whether it did. Like any rejected command, it makes an open transaction fail; a rejected EXEC ends it.
func (r *request) rejectedAfterWait() bool {
	err := r.identity.recheck(&command.Operation{Spec: r.Spec, Args: r.Args})
	if err == nil {
		return false
	}
	r.transaction.fail()
	r.Error(r.transaction.abortIfExec(r.Spec, r.Args, err))
	return true
}

// errBrieflyRevoked ends a blocked command whose permission was revoked and granted again.
var errBrieflyRevoked = katakv.Errorf(katakv.CodeNoPermission,
	"the permission was revoked while the command waited: retry")
