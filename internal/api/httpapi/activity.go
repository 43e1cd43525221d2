package httpapi

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// ActivityPath is the path of the cluster's hot keys, big keys, busiest clients and slow commands.
const ActivityPath = "/v1/activity"

// slowAfter is the duration from which a request is listed as slow: the default of slowlog-log-slower-than.
const slowAfter = 10 * time.Millisecond

// serveActivity answers GET /v1/activity with the cluster's hot keys, big keys, busiest clients and slow commands.
// The user needs the permission for INFO.
func (x *exchange) serveActivity() *Problem {
	if !x.user.MayRun("info") {
		denied := access.Decision{Reason: access.DeniedCommand, Object: "info"}
		return problemOf(denied.Error(x.user))
	}
	rows := activity.DefaultRows
	if query := x.r.URL.Query(); query.Has("limit") {
		var err error
		if rows, err = strconv.Atoi(query.Get("limit")); err != nil || rows < 1 || rows > activity.MaxRows {
			return problemOf(katakv.Errorf(katakv.CodeInvalid, "limit must be between 1 and %d", activity.MaxRows))
		}
	}
	summary := x.api.config.Activity.Summarize(x.r.Context(), x.user, rows)
	x.w.Header().Set("Content-Type", "application/json")
	x.w.Header().Set("Cache-Control", "no-store")
	_ = http.NewResponseController(x.w).SetWriteDeadline(clock.Wall().Add(x.api.config.Stall))
	_ = json.NewEncoder(x.w).Encode(summary) // an error means that the client has gone
	return nil
}

// metered runs an operation once no CLIENT PAUSE holds it back, and reports it to the activity hub (hot keys, slow
// commands, MONITOR) as the equivalent Redis commands. run fills in the reply of its only call.
func (x *exchange) metered(op command.Operation, run func([]router.Call)) *router.Call {
	op.DB = x.database
	calls := []router.Call{{Operation: op}}
	x.meter(calls, run)
	return &calls[0]
}

// meter is metered for calls that all read or all write. It reports the first one.
func (x *exchange) meter(calls []router.Call, run func([]router.Call)) {
	op := calls[0].Operation
	writes := op.Writes()
	err := x.awaitUnpause(writes)
	if err != nil {
		(&router.Batch{Calls: calls}).Refuse(err)
		return
	}
	defer x.api.config.Pauses.Finish(writes)
	meter := dispatch.NewMeter(x.api.config.Activity, meteredExchange{x}, clock.Wall)
	var tally dispatch.Tally
	meter.PickCall(&tally, &op, op.Args, 0)
	run(calls)
	meter.Finish(&tally, calls[:1])
}

// meteredExchange is a request as a [dispatch.Port].
type meteredExchange struct{ *exchange }

func (x meteredExchange) Client() activity.Client {
	return activity.Client{Address: x.r.RemoteAddr, Name: "(http)", User: x.user.Name(), Node: x.topology.Self}
}

// Redact changes nothing: no command with a password runs over HTTP.
func (meteredExchange) Redact(args [][]byte) [][]byte { return args }

// Count only recognizes slow requests. The metrics of the HTTP port count requests, not commands.
func (x meteredExchange) Count(_ *dispatch.Tally, _ []router.Call, _ time.Time, took time.Duration) []string {
	if took < slowAfter {
		return nil
	}
	return []string{x.r.Method, activity.ShortName(x.r.URL.Path)}
}
