package server

import (
	"github.com/katakv/katakv/internal/api/server/session"
	"github.com/katakv/katakv/internal/base/invariant"
)

// meet performs an obligation of the session. It may block.
func (c *conn) meet(obligation session.Effect) {
	switch obligation {
	case session.HoldPushes, session.ReleasePushes:
		c.push.Pin(obligation == session.HoldPushes)
		c.session.PushesSwitched()
	case session.Confirm:
		c.session.Confirmed(c.confirm(c.w))
	case session.Write:
		if c.session.Closed() && c.dismissed() {
			c.net.cork(1) // the last reply and the end of the stream leave in one segment
		}
		connected := !c.session.Gone() && c.write(c.w.writer)
		c.discardEncoded()
		c.session.Written(connected)
	case session.Admit:
		// The end of a shared sync or of tracked commands may have made the client's own messages due. They must leave
		// before the next command, which may be UNSUBSCRIBE.
		if c.push.MessagesDue() {
			c.session.WantWrite()
			return
		}
		gate{c}.exemptScripts()
		gate{c}.admit()
	case session.Wait:
		gate{c}.wait()
	default:
		invariant.Check(false, "%v is no obligation", obligation)
	}
}

// tryMeet performs an effect if it is an obligation that needs no waiting now, and reports whether it did.
func (d *driver) tryMeet(effect session.Effect) bool {
	switch {
	case effect == session.Admit && d.server.pauses.current.Load() == nil:
		gate{d.conn}.admit()
	case effect == session.Write && !d.session.Ending():
		d.replied = d.replied || d.w.writer.Len() > 0
		if !d.writeNow(d.w.writer) {
			return false
		}
		d.session.Written(true)
	default:
		return false
	}
	return true
}

// settle performs the obligations that a handler has caused.
func (r *request) settle() {
	for r.session.Obligation() != session.None {
		r.meet(r.session.Obligation())
	}
}

// flush sends the replies so far. It returns false if the connection must end.
func (r *request) flush() bool {
	r.session.WantWrite()
	r.settle()
	return !r.session.Gone()
}

// awaitSync ends the shared sync, if one is open.
func (r *request) awaitSync() {
	r.session.WantSync()
	r.settle()
}

// awaitAdmission waits while CLIENT PAUSE holds back what a handler is about to do. It returns false if the client has
// disconnected meanwhile, or the server stops. The connection then closes.
func (r *request) awaitAdmission(next candidate) bool {
	r.w.candidate = next
	r.session.WantAdmission()
	r.settle()
	return !r.session.Closed()
}
