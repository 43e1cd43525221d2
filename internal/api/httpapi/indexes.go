package httpapi

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/ft"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/schema"
)

const (
	indexesPath = "/v1/indexes"
	indexPath   = "/v1/index"
	paramName   = "name"
)

var errNoSearch = katakv.Errorf(katakv.CodeUnsupported, "this port has no search service")

// onlyParameters refuses parameters other than the given ones and those of all requests.
func (x *exchange) onlyParameters(known ...string) *Problem {
	known = append(known, paramDatabase, paramConsistency)
	for name := range x.r.URL.Query() {
		if !slices.Contains(known, name) {
			return problemOf(katakv.Errorf(katakv.CodeInvalid,
				"unknown parameter %.40q: this request accepts only %s", name, strings.Join(known, ", ")))
		}
	}
	return nil
}

// executeOnIndexes executes an FT.* command for an HTTP search route, and sets the response headers. The search service
// checks the user's permissions. The reply has the shape of RESP3. A large one is charged to held, the request's share
// of the memory budget.
func (x *exchange) executeOnIndexes(call *ft.Call, held *share) (*command.Reply, *Problem) {
	if x.api.config.Search == nil {
		return nil, problemOf(errNoSearch)
	}
	if err := x.refreshUser(); err != nil {
		return nil, problemOf(err)
	}
	call.Spec, call.Protocol = command.Named(string(call.Args[0])), resp.Protocol3
	call.Database, call.User, call.AwaitCapacity = x.database, x.user, x.awaitCapacity
	limit, isHeld := max(x.api.config.Memory.Replies.Limit(), katakv.MaxValueBytes), false
	call.HoldReply = func(reply *command.Reply) {
		size := reply.Bytes()
		isHeld = size <= limit && held.holdReply(x.r.Context(), size)
	}
	reply := x.metered(command.Operation{Spec: call.Spec, Args: call.Args}, func(calls []router.Call) {
		calls[0].Reply = x.api.config.Search.Execute(x.r.Context(), call)
	}).Reply
	switch {
	case call.NoIndex:
		return nil, NewProblem(http.StatusNotFound, codeNotFound,
			"no such index in this database: GET "+indexesPath+" lists the indexes")
	case reply.Kind == command.ReplyError:
		return nil, problemOf(reply.Err)
	case !isHeld && reply.Bytes() > limit:
		return nil, problemOf(katakv.Errorf(katakv.CodeTooLarge,
			`the result exceeds %d MiB: use a smaller "limit", or "return" fewer fields`, limit>>20))
	case !isHeld:
		return nil, problemOf(errNoMemory)
	}
	h := x.w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set(headerSession, x.token())
	x.setFollowAge(h)
	return &reply, nil
}

// awaitCapacity delays a query while the memory budget is exhausted. Otherwise replies that wait for memory would pile
// up.
func (x *exchange) awaitCapacity() error {
	probe := x.api.newShare()
	defer probe.release()
	if !probe.holdReply(x.r.Context(), chunkBytes) {
		return errNoMemory
	}
	return nil
}

// member returns a value of a map, or a nil reply.
func member(r *command.Reply, name string) *command.Reply {
	for pair := range slices.Chunk(r.Array, 2) {
		if string(pair[0].Bulk) == name {
			return &pair[1]
		}
	}
	return &command.Reply{}
}

// sendJSON writes the body of a response. An error would mean that the client has gone.
func (x *exchange) sendJSON(v any) {
	_, _ = connectionWriter{x}.Write(append(encode(v), '\n'))
}

// listIndexes answers GET /v1/indexes with the names of the database's search indexes.
func (x *exchange) listIndexes() *Problem {
	if problem := x.onlyParameters(); problem != nil {
		return problem
	}
	held := x.api.newShare()
	defer held.release()
	reply, problem := x.executeOnIndexes(&ft.Call{Args: appendWords(nil, "ft._list")}, &held)
	if problem != nil {
		return problem
	}
	names := make([]argument, len(reply.Array))
	for i := range names {
		names[i] = reply.Array[i].Bulk
	}
	x.sendJSON(map[string]any{"indexes": names})
	return nil
}

// indexBody is the description of an index.
type indexBody struct {
	Name     argument    `json:"name"`
	On       string      `json:"on"`
	Prefixes []argument  `json:"prefixes"`
	Filter   argument    `json:"filter,omitempty"`
	Fields   []fieldBody `json:"fields"`
	Building bool        `json:"building"`
	Progress float64     `json:"progress"`
	*indexCounts
}

// indexCounts are unknown while an index is being built.
type indexCounts struct {
	Documents int64    `json:"documents"`
	Bytes     int64    `json:"bytes"`
	Failures  int64    `json:"failures"`
	FailedKey argument `json:"failedKey,omitempty"`
	Failure   string   `json:"failure,omitempty"`
}

type fieldBody struct {
	Name    argument    `json:"name"`
	Path    argument    `json:"path"`
	Type    string      `json:"type"`
	NoIndex bool        `json:"noIndex,omitempty"`
	Vector  *vectorBody `json:"vector,omitempty"`
}

type vectorBody struct {
	Algorithm string `json:"algorithm"`
	Type      string `json:"type"`
	Dim       int    `json:"dim"`
	Metric    string `json:"metric"`
}

// describeIndex answers GET /v1/index with the definition and build progress of a search index, and its statistics once
// it is built. The definition is taken from the index's schema, through OnIndex; the rest is from the reply to FT.INFO.
func (x *exchange) describeIndex() *Problem {
	if problem := x.onlyParameters(paramName); problem != nil {
		return problem
	}
	names := x.r.URL.Query()[paramName]
	if len(names) != 1 {
		return problemOf(katakv.Errorf(katakv.CodeInvalid, "name one index, as in %s?%s=books", indexPath, paramName))
	}
	held := x.api.newShare()
	defer held.release()
	var body indexBody
	info, problem := x.executeOnIndexes(&ft.Call{
		Args:    appendWords(nil, "ft.info", names[0]),
		OnIndex: func(ix *schema.Index) error { body = definitionOf(ix); return nil },
	}, &held)
	if problem != nil {
		return problem
	}
	body.Building, body.Progress = member(info, "indexing").Int != 0, doubleOf(member(info, "percent_indexed"))
	if !body.Building {
		body.indexCounts = countsOf(info)
	}
	x.sendJSON(body)
	return nil
}

// definitionOf converts the schema of a search index into its JSON description.
func definitionOf(ix *schema.Index) indexBody {
	body := indexBody{Name: argument(ix.Name), On: ix.On.String(), Filter: argument(ix.Filter)}
	for _, prefix := range ix.Prefixes {
		body.Prefixes = append(body.Prefixes, argument(prefix))
	}
	for _, f := range ix.Fields {
		field := fieldBody{Name: argument(f.Name), Path: argument(f.Path), Type: f.Type.String(), NoIndex: f.NoIndex}
		if v := f.Vector; f.Type == schema.Vector {
			field.Vector = &vectorBody{v.Algorithm.String(), v.Type.String(), v.Dim, v.Metric.String()}
		}
		body.Fields = append(body.Fields, field)
	}
	return body
}

// countsOf extracts the statistics of a search index from the reply to FT.INFO, with its size converted from MiB to
// bytes.
func countsOf(info *command.Reply) *indexCounts {
	c := &indexCounts{
		Documents: member(info, "num_docs").Int, Failures: member(info, "hash_indexing_failures").Int,
		Bytes: int64(doubleOf(member(info, "total_index_memory_sz_mb")) * (1 << 20)),
	}
	if failures := member(info, "Index Errors"); c.Failures > 0 {
		c.FailedKey = member(failures, "last indexing error key").Bulk
		c.Failure = string(member(failures, "last indexing error").Bulk)
	}
	return c
}

func doubleOf(r *command.Reply) float64 {
	f, _ := strconv.ParseFloat(string(r.Bulk), 64) // this node has formatted it
	return f
}
