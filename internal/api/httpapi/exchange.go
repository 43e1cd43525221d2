package httpapi

import (
	"net/http"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// KataKV's own headers. They correspond to KATA CONSISTENCY, KATA SESSION and KATA LAST on a Redis port.
const (
	// headerConsistency says in a request how fresh its reads must be.
	headerConsistency = "Kata-Consistency"
	// headerSession has the session token, in requests and answers.
	headerSession = "Kata-Session"

	// These say in an answer which shard answered, the log index that the answer reflects, the node, the consistency
	// level, and an upper bound for the age of the data.
	headerShard = "Kata-Shard"
	headerIndex = "Kata-Index"
	headerNode  = "Kata-Node"
	headerLevel = "Kata-Level"
	headerAge   = "Kata-Age-Ms"
	// headerFollowAge is the replication lag of a standby cluster.
	headerFollowAge = "Kata-Follow-Age-Ms"
)

// unknownAge is the value of headerAge if the age is not known. It is not a number, so that no program treats it as a
// small age.
const unknownAge = "unknown"

// exchange is the state of one HTTP request and its response.
type exchange struct {
	api      *API
	w        http.ResponseWriter
	r        *http.Request
	topology *router.Topology // always has a map
	database uint8
	// user is the user of the request.
	user *access.User
	// consistency is that of the reads.
	consistency katakv.Consistency
	caller      dispatch.Caller
	// journey records the steps of the operation; nil: they are not asked for.
	journey *journey.Journey
	// turn must be yielded before any wait for the client.
	turn account.Turn
}

// newExchange returns the state for one HTTP request, with the options that all routes share: consistency level,
// database, request trace (journey) and session token. It fails if one is invalid, if the user may not use the
// database, or if the node is not part of a cluster yet.
func (a *API) newExchange(w http.ResponseWriter, r *http.Request) (*exchange, *Problem) {
	x := &exchange{api: a, w: w, r: r, topology: a.config.Backend.Topology(), user: auth.UserOf(r.Context())}
	x.turn = a.config.Memory.NewTurn()
	x.caller = dispatch.Caller{Backend: a.config.Backend}
	if x.topology.Map == nil {
		return nil, problemOf(router.ErrNoCluster)
	}
	var err *katakv.Error
	if x.consistency, err = consistencyOf(r, x.topology.Map.Settings.Consistency); err != nil {
		return nil, problemOf(err)
	}
	if x.database, err = databaseOf(r.URL.RawQuery); err != nil {
		return nil, problemOf(err)
	}
	if err = x.user.CheckDatabase(x.database); err != nil {
		return nil, problemOf(err)
	}
	if x.journey, err = journeyOf(r.Header); err != nil {
		return nil, problemOf(err)
	}
	switch tokens := r.Header.Values(headerSession); len(tokens) {
	case 0: // a new session
	case 1:
		given, err := session.Parse([]byte(tokens[0]), x.topology.Map.Cluster)
		if err != nil {
			return nil, problemOf(err)
		}
		x.caller.Session = *given
	default:
		return nil, problemOf(katakv.Errorf(katakv.CodeInvalid,
			"%s is given %d times: send only the latest token, which includes the earlier ones",
			headerSession, len(tokens)))
	}
	return x, nil
}

// checkAccess returns the error if the user may not execute the operation, or nil.
func (x *exchange) checkAccess(op command.Operation) *katakv.Error {
	v := x.user.CheckOperation(&op)
	return v.Error(x.user)
}

// execute runs one operation in the request's database and session, and records it in the activity statistics. Errors
// are replies too. The caller must have checked the user's permissions.
func (x *exchange) execute(op command.Operation) *router.Call {
	op.DB = x.database
	calls := []router.Call{{Operation: op}}
	x.executeAll(calls, dispatch.Options{Read: x.consistency, User: x.user, Journey: x.journey})
	return &calls[0]
}

// executeAll is execute for calls that have their database, and count as one in the statistics.
func (x *exchange) executeAll(calls []router.Call, options dispatch.Options) {
	select {
	case <-x.api.stopped:
		(&router.Batch{Calls: calls}).Refuse(errStopping)
	default:
		x.meter(calls, func(calls []router.Call) { x.run(calls, options) })
	}
}

func (x *exchange) run(calls []router.Call, options dispatch.Options) {
	x.caller.Run(x.r.Context(), x.caller.Batch(calls, &options))
}

// executeAndDescribe executes the main operation of a request, and sets the response headers about it: the new session
// token, the request trace, the shard and node that answered, and how fresh the data is.
func (x *exchange) executeAndDescribe(op command.Operation) *command.Reply {
	call := x.execute(op)
	h := x.w.Header()
	h.Set(headerSession, x.token())
	setJourney(h, x.journey.Report())
	if served := &call.Served; served.Index != 0 {
		h.Set(headerShard, strconv.FormatUint(uint64(served.Shard), 10))
		h.Set(headerIndex, strconv.FormatUint(uint64(served.Index), 10))
		h.Set(headerNode, strconv.FormatUint(uint64(served.Node), 10))
		x.setFreshness(h, served)
	} else if len(call.ServedByShard) > 0 { // several shards have answered, all at the same level
		x.setFreshness(h, &call.ServedByShard[0])
	}
	return &call.Reply
}

// setFreshness sets the response headers that say how fresh the data is: the consistency level, and an upper bound
// for its age.
func (x *exchange) setFreshness(h http.Header, served *katakv.Served) {
	h.Set(headerLevel, served.Level.String())
	age := unknownAge
	if served.Age != katakv.UnknownAge {
		age = strconv.FormatInt(ageMilliseconds(served.Age), 10)
	}
	h.Set(headerAge, age)
	x.setFollowAge(h)
}

// setFollowAge sets the response header with the replication lag if this cluster is a standby. The lag is "unknown"
// during the initial copy.
func (x *exchange) setFollowAge(h http.Header) {
	if x.api.config.FollowAge == nil {
		return
	}
	age, follows := x.api.config.FollowAge()
	switch {
	case follows && age < 0:
		h.Set(headerFollowAge, unknownAge)
	case follows:
		h.Set(headerFollowAge, strconv.FormatInt(ageMilliseconds(age), 10))
	}
}

// token returns the session token for the client's next request.
func (x *exchange) token() string {
	x.caller.Session.SeeEpoch(x.topology.Map.Epoch)
	return x.caller.Session.Token(x.topology.Map.Cluster)
}

// ageMilliseconds rounds up, because ages are upper bounds.
func ageMilliseconds(age time.Duration) int64 {
	return int64((age + time.Millisecond - 1) / time.Millisecond)
}
