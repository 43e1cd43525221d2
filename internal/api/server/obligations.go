package server

import (
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/base/invariant"
)

// obligations performs the effects that package sequencer calls so. The driver meets them between steps, and a handler
// at once after it has caused one.
type obligations struct {
	sequencer *sequencer.Sequencer
	link      *link
	gate      *gate
	output    *output
	push      *pubsub.Client
}

// meet performs an obligation. It may block.
func (o *obligations) meet(obligation sequencer.Effect, w *workspace) {
	switch obligation {
	case sequencer.HoldPushes, sequencer.ReleasePushes:
		o.push.Pin(obligation == sequencer.HoldPushes)
		o.sequencer.PushesSwitched()
	case sequencer.Confirm:
		o.sequencer.Confirmed(o.output.confirm(w))
	case sequencer.Write:
		o.write(w)
	case sequencer.CheckPushes:
		o.sequencer.PushesChecked(o.push.MessagesDue())
	case sequencer.Admit:
		o.gate.exemptScripts()
		o.sequencer.Admitted(o.gate.admit())
	case sequencer.Wait:
		o.sequencer.Waited(o.gate.wait(w.writer))
	default:
		invariant.Check(false, "%v is no obligation", obligation)
	}
}

func (o *obligations) write(w *workspace) {
	if o.sequencer.Closed() && o.link.dismissed() {
		o.link.net.cork(1) // the last reply and the end of the stream leave in one segment
	}
	connected := !o.sequencer.Gone() && o.output.write(w.writer)
	w.discardEncoded()
	o.sequencer.Written(connected)
}

// meetAll performs the obligations that a handler has caused.
func (o *obligations) meetAll(w *workspace) {
	for o.sequencer.Obligation() != sequencer.None {
		o.meet(o.sequencer.Obligation(), w)
	}
}

// flush sends the replies so far. It returns false if the connection must end.
func (o *obligations) flush(w *workspace) bool {
	o.sequencer.WantWrite()
	o.meetAll(w)
	return !o.sequencer.Gone()
}

// awaitSync ends the shared sync, if one is open.
func (o *obligations) awaitSync(w *workspace) {
	o.sequencer.WantSync()
	o.meetAll(w)
}

// awaitAdmission waits while CLIENT PAUSE holds back what a handler is about to do. It returns false if the client has
// disconnected meanwhile, or the server stops. The connection then closes.
func (o *obligations) awaitAdmission(w *workspace, next candidate) bool {
	o.gate.candidate = next
	o.sequencer.WantAdmission()
	o.meetAll(w)
	return !o.sequencer.Closed()
}

// endWrites tells CLIENT PAUSE that no write of this connection is running.
func (o *obligations) endWrites() { o.gate.setWriting(false) }
