package server

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/scripting"
)

var errFunctionsReadOnly = katakv.Errorf(katakv.CodeClosed,
	"the cluster takes no writes until 'katakv set read-only=false'")

// function runs a subcommand of FUNCTION on the internal database of functions. Changes are acknowledged once no node
// calls the old functions any more.
func (r *request) function() {
	op, err := r.spec.Operation(r.args)
	if err != nil {
		writeError(r.w, r.topology, err)
		return
	}
	if r.topology.Map.FeatureLevel < feature.Level9 { // nodes of an earlier release have none
		switch r.spec.Name {
		case "flush":
			r.ok()
			return
		case "list":
			r.emptyList()
			return
		}
	}
	if op.Writes() && r.topology.Map.Settings.ReadOnly {
		writeError(r.w, r.topology, errFunctionsReadOnly)
		return
	}
	op.DB = slot.Functions
	calls, ok := r.forwardScripts(op)
	if !ok {
		return
	}
	if op.Writes() {
		r.server.pause(scripting.FunctionsLease + scripting.FunctionsLease/4) // clocks may run at different speeds
	}
	writeReply(r.w, r.topology, &calls[0].Reply)
}

// pause returns after some time, or when the server stops.
func (s *Server) pause(d time.Duration) {
	ctx, cancel := context.WithTimeout(s.ctx, d)
	defer cancel()
	<-ctx.Done()
}
