package keycopy

import (
	"context"
	"fmt"
)

// copyFunctions copies the source's function libraries to the target, where they replace those of the same names.
// A failure is only reported: the keys are copied all the same.
func (r *run) copyFunctions(ctx context.Context) {
	conn, err := r.masters.all[0].Dial(ctx)
	var payload []byte
	if err == nil {
		payload, err = conn.DumpFunctions(ctx, r.config.OnNote)
		_ = conn.Close() // it was only read from
	}
	r.reportLostFunctions(ctx, err)
	if payload != nil {
		r.restoreFunctions(ctx, payload)
	}
}

// restoreFunctions gives the target the libraries in a reply to FUNCTION DUMP. A failure is only reported.
func (r *run) restoreFunctions(ctx context.Context, payload []byte) {
	r.reportLostFunctions(ctx, r.config.Target.Do(ctx, 0, []any{"FUNCTION", "RESTORE", payload, "REPLACE"}))
}

func (r *run) reportLostFunctions(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		r.config.OnNote(fmt.Sprintf("LEFT OUT: functions: %v. Copy them with FUNCTION DUMP and FUNCTION RESTORE", err))
	}
}
