package importer

import (
	"context"
	"errors"
	"fmt"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/rdb"
)

// dumpFunctions returns the reply to FUNCTION DUMP, or nil if the server has no libraries or does not show them. If it
// may have some that the user must not read, note says so.
func dumpFunctions(ctx context.Context, conn *client.Conn, note func(string)) ([]byte, error) {
	reply, err := conn.Do(ctx, "FUNCTION", "DUMP")
	if refused, ok := errors.AsType[*client.ReplyError](err); ok {
		info, err := readInfo(ctx, conn)
		if err == nil && info.atLeast(7, 0) && info["number_of_libraries"] != "0" {
			note(fmt.Sprintf("LEFT OUT: functions, if there are any: FUNCTION DUMP failed: %v", refused))
		}
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("read the functions: %w", err)
	}
	payload := []byte(reply.Text())
	if len(payload) <= len(rdb.SealFunctions(nil)) {
		return nil, nil
	}
	return payload, nil
}

// copyFunctions copies the source's function libraries to the target, where they replace those of the same names.
// A failure is only noted: the keys are copied all the same.
func (r *run) copyFunctions(ctx context.Context) {
	if _, ordinary := r.config.Target.(restartable); !ordinary { // a standby gets its functions with the key patches
		return
	}
	conn, err := r.masters.all[0].dial(ctx)
	var payload []byte
	if err == nil {
		payload, err = dumpFunctions(ctx, conn, r.config.OnNote)
		_ = conn.Close() // it was only read from
	}
	r.noteLostFunctions(ctx, err)
	if payload != nil {
		r.restoreFunctions(ctx, payload)
	}
}

// restoreFunctions gives the target the libraries in a reply to FUNCTION DUMP. A failure is only noted.
func (r *run) restoreFunctions(ctx context.Context, payload []byte) {
	r.noteLostFunctions(ctx, r.config.Target.do(ctx, 0, []any{"FUNCTION", "RESTORE", payload, "REPLACE"}))
}

func (r *run) noteLostFunctions(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		r.config.OnNote(fmt.Sprintf("LEFT OUT: functions: %v. Copy them with FUNCTION DUMP and FUNCTION RESTORE", err))
	}
}
