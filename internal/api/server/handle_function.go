package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/scripting"
)

var errFunctionsReadOnly = katakv.Errorf(katakv.CodeClosed,
	"the cluster takes no writes until 'katakv set read-only=false'")

// function runs a subcommand of FUNCTION on the internal database of functions. Changes are acknowledged once no node
// calls the old functions any more.
func (r *request) function() {
	op, err := r.Spec.Operation(r.Args)
	if r.Failed(err) {
		return
	}
	if r.Topology.Map.FeatureLevel < feature.Level9 { // nodes of an earlier release have none
		switch r.Spec.Name {
		case "flush":
			r.OK()
			return
		case "list":
			r.W.ArrayHeader(0)
			return
		}
	}
	if op.Writes() && r.Topology.Map.Settings.ReadOnly {
		r.Error(errFunctionsReadOnly)
		return
	}
	op.DB = slot.Functions
	calls, ok := r.forwardScripts(op)
	if !ok {
		return
	}
	if op.Writes() {
		// The extra quarter allows for clocks that run at different speeds.
		clock.SleepUnless(r.server.ctx.Done(), scripting.FunctionsLease+scripting.FunctionsLease/4)
	}
	r.Reply(&calls[0].Reply)
}
