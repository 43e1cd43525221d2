package httpapi

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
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

// recordActivity reports an executed operation to the activity hub (hot keys, slow commands, MONITOR) as the equivalent
// Redis commands. The commands of a transaction are sampled one by one, and share its duration equally.
func (x *exchange) recordActivity(op command.Operation, reply *command.Reply, started time.Time) {
	hub, now := x.api.config.Activity, clock.Wall()
	client := activity.Client{Address: x.r.RemoteAddr, Name: "(http)", User: x.user.Name(), Node: x.topology.Self}
	took, dice := now.Sub(started), activity.Dice(now.UnixNano())
	if took >= slowAfter {
		hub.RecordSlow(now, client, &op, []string{x.r.Method, activity.ShortName(x.r.URL.Path)}, took)
	}
	ops := []command.Operation{op}
	if t := txn.Of(&op); t != nil {
		ops = t.Commands
	}
	for i, each := range ops {
		// Pick samples at random, and a sample stands for weight commands. MONITOR and HOTKEYS want every command.
		weight, wanted := hub.Pick(now, &dice)
		if !wanted || each.Spec.Group == "" { // pages of listings have no equivalent
			continue
		}
		own := reply
		if each.DB = op.DB; len(ops) > 1 && i < len(reply.Array) {
			own = &reply.Array[i]
		}
		hub.Record(now, client, activity.Command{
			Args: each.Args, Operation: each, Weight: weight, ReplyBytes: activity.ReplyBytes(own),
			Duration: took / time.Duration(len(ops)),
		})
	}
}
