package search

import (
	"errors"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/aggregate"
	"github.com/katakv/katakv/internal/store/search/match"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
	"github.com/katakv/katakv/internal/store/syntax"
)

// View is an index in one snapshot of a shard.
type View struct {
	Segments []segment.Live
	// Content returns the value of a live document. It need only be valid until the next call.
	Content func(key []byte) (schema.Content, error)
	// MergesPending, if not nil, tells FT.INFO whether the index has background work.
	MergesPending func() bool
	// Slots, if not nil, saves looking up the keys of other shards.
	Slots *slot.Range
	// Queries, if not nil, saves parsing a query again for each shard and round.
	Queries *QueryCache
	// Origin, if not nil, is the request that has made the message on this node. It saves parsing the query at all.
	// The answer then stays on this node, and need not fit into a message.
	Origin *Request
	// Holding, if not nil, reserves the memory of the search.
	Holding *Holding
}

// entries returns the number of documents, including deleted ones that are not merged away yet.
func (v *View) entries() (n int) {
	for _, live := range v.Segments {
		n += live.Len()
	}
	return n
}

// Request is a command that reads an index.
type Request struct {
	// Timeout limits all rounds together. The caller enforces it.
	Timeout time.Duration
	// Cursor is set by WITHCURSOR. The caller then hands out [Request.Rows] in pages.
	Cursor *CursorOptions
	// Scan is set if the cursor computes its rows in batches instead: see [Request.Continue].
	Scan *Scan
	// ExpectedBytes is the memory that a request which has exceeded its limit probably needs, if that is known.
	ExpectedBytes int

	args   [][]byte
	index  *schema.Index
	goOn   func() bool
	query  *query.Query // nil for a command without one
	match  match.Options
	task   task
	shards int
	memory Memory
	done   bool
	// needsBest is set if a round must find the best score before the task begins; see best_score.go.
	needsBest bool
	best      bestScore
}

// CursorOptions are those of WITHCURSOR.
type CursorOptions struct {
	Rows    int
	MaxIdle time.Duration
}

// task is the part of a request that differs between commands.
type task interface {
	// encodeRound appends the parameters of the next round to the message for all shards. It runs on the client's node.
	encodeRound(*encoder)
	// answer reads those parameters on one shard, and returns that shard's encoded result.
	answer(*decoder, View) ([]byte, error)
	// receive merges the results of all shards on the client's node. Unless it is done, another round follows.
	receive(answers [][]byte) (done bool, err error)
	reply(protocol int) command.Reply
}

// Parse reads a whole command, name included. shards is the expected number of answers; a wrong one only costs time.
// The request keeps args, and stops with [ErrTimeout] once goOn returns false. Errors are of type *katakv.Error.
func Parse(args [][]byte, ix *schema.Index, shards int, goOn func() bool) (*Request, error) {
	return ParseWithin(Memory{Bytes: MaxReplyBytes}, args, ix, shards, goOn)
}

// ParseWithin is [Parse] with a lower memory limit.
func ParseWithin(m Memory, args [][]byte, ix *schema.Index, shards int, goOn func() bool) (*Request, error) {
	r := newRequest(m, args, ix, shards, goOn)
	return r, r.parse()
}

func newRequest(m Memory, args [][]byte, ix *schema.Index, shards int, goOn func() bool) *Request {
	return &Request{Timeout: DefaultTimeout, args: args, index: ix, shards: max(shards, 1), memory: m, goOn: goOn}
}

// parse parses r.args and sets r.task, the part of the request that is specific to its FT.* command. It runs on the
// client's node and again on each shard. Except for FT.HYBRID, it skips the query text if r.query is set already.
func (r *Request) parse() (err error) {
	args, ix := r.args, r.index
	switch name := strings.ToLower(string(args[0])); {
	case name == "ft.info":
		r.task = &Info{index: ix, Progress: 1}
	case len(args) < 3:
		err = syntax.ErrArguments(args[0])
	case name == "ft.search", name == "ft.explain", name == "ft.explaincli":
		r.task, err = parseSearch(r)
	case name == "ft.aggregate":
		r.task, err = parseAggregation(r)
	case name == "ft.hybrid":
		r.task, err = parseHybrid(r)
	case name == "ft.tagvals":
		r.task, err = parseTagValues(r)
	default:
		err = syntax.Invalidf("'%s' does not read an index", syntax.Printable(args[0]))
	}
	return err
}

// lacksStatistics reports whether the next round must first collect term statistics from all shards, so that their
// scores are comparable. A cursor's scan collects them even from a single shard, to score all its batches alike.
func (r *Request) lacksStatistics() bool {
	return (r.shards > 1 || r.Scan != nil) && r.query != nil && r.match.Statistics == nil &&
		match.NeedsStatistics(r.index, r.query, r.match)
}

// Atomic reports whether the next round must see each cross-shard transaction on all shards or on none. Rounds that
// only prepare scores need not. Nor do FT.INFO, which clients poll during bulk loads, and the batches of a cursor.
func (r *Request) Atomic() bool {
	return r.Info() == nil && r.Scan == nil && !r.lacksStatistics() && !r.lacksBest()
}

// Next returns the message that the client's node sends to all shards for the next round of a search command, or false
// once the reply is ready. Shards keep no state between rounds, so each message repeats the whole command:
//
//	flag(accepts a key count) list(arguments) count(memory) flag(asks for statistics) flag [bytes(statistics)]
//	[flag(knows the best score) float(best score)], only if the command needs it
//	parameters of the task
func (r *Request) Next() (message []byte, more bool) {
	if r.done {
		return nil, false
	}
	var e encoder
	// FT.INFO lets a shard that is still building the index answer with its number of keys.
	e.flag(r.Info() != nil && r.Info().Building)
	e.list(r.args)
	switch {
	case r.Scan == nil:
		e.count(r.memory.share(r.shards))
	case r.Scan.NeedsList():
		e.count(r.memory.Bytes) // not divided: the shards keep no rows
	default: // each shard with a key of the batch may return one row of this size
		e.count(r.memory.share(min(r.shards, r.Scan.batchKeys)))
	}
	e.flag(r.lacksStatistics())
	if e.flag(r.match.Statistics != nil) {
		e.bytes(r.match.Statistics.Append(nil))
	}
	if r.needsBest {
		e.flag(r.best.known)
		e.float(r.best.score)
	}
	r.task.encodeRound(&e)
	return e, true
}

// Answer executes one round of a search command on one shard, given the message from [Request.Next]. It returns the
// shard's term statistics if the message asks for those, which scoring needs from all shards first. Otherwise it
// returns the command's partial result. It stops with [ErrTimeout] once goOn returns false. The answer does not alias
// the view.
func Answer(message []byte, ix *schema.Index, view View, goOn func() bool) (answer []byte, err error) {
	defer func() { err = asTimeout(err) }()
	d := newDecoder(message)
	d.flag() // for AcceptsKeyCount
	args, memory, asksStatistics := d.encodedList(), Memory{Bytes: d.count()}, d.flag()
	if d.Failed {
		return nil, errMalformed
	}
	r, err := view.parse(memory, args, ix, goOn)
	if err == nil && d.flag() {
		r.match.Statistics, err = match.DecodeStatistics(d.Bytes())
	}
	if err != nil {
		return nil, err
	}
	if asksStatistics && r.query != nil {
		statistics, err := match.Gather(view.Segments, r.query, goOn)
		if err != nil {
			return nil, err
		}
		return statistics.Append(nil), nil
	}
	if r.needsBest {
		r.best = bestScore{known: d.flag(), score: d.float()}
	}
	if r.lacksBest() {
		answer, err = r.answerBest(view)
	} else {
		answer, err = r.task.answer(&d, view)
	}
	if len(answer) > katakv.MaxValueBytes && view.Origin == nil {
		return nil, errLargeAnswer
	}
	return answer, err
}

// Receive merges the shards' answers to the last message of [Request.Next], on the client's node. The answers must
// cover each slot once, and the request keeps their memory. Next then says whether another round is needed.
func (r *Request) Receive(answers [][]byte) (err error) {
	if r.lacksStatistics() {
		return r.addStatistics(answers)
	}
	// If one shard was expected, no statistics were collected. Several answers must then be discarded.
	if r.shards = len(answers); r.lacksStatistics() {
		return nil // the only shard has split, and its halves have scored by different statistics
	}
	if r.lacksBest() {
		return r.receiveBest(answers)
	}
	r.done, err = r.task.receive(answers)
	return asTimeout(err)
}

// addStatistics sums the term statistics that the shards have returned. Later rounds send the sum to every shard, so
// that a document's score does not depend on the shard that holds it.
func (r *Request) addStatistics(answers [][]byte) error {
	for i, answer := range answers {
		switch statistics, err := match.DecodeStatistics(answer); {
		case err != nil:
			return err
		case i == 0:
			r.match.Statistics = statistics
		default:
			r.match.Statistics.Add(statistics)
		}
	}
	return nil
}

func asTimeout(err error) error {
	if errors.Is(err, match.ErrStopped) || errors.Is(err, aggregate.ErrStopped) {
		return ErrTimeout
	}
	return err
}

// Reply returns the result in version 2 or 3 of RESP, after the last round.
func (r *Request) Reply(protocol int) command.Reply { return r.task.reply(protocol) }

// Explain shows the parsed query of FT.EXPLAIN. It needs no round.
func (r *Request) Explain() string { return r.query.Explain(r.index) }

// Rows returns the result of FT.AGGREGATE, for [RowsReply].
func (r *Request) Rows() aggregate.Result { return r.task.(*aggregation).result }

// Info returns the result of FT.INFO for the caller to complete, or nil for another command.
func (r *Request) Info() *Info {
	info, _ := r.task.(*Info)
	return info
}
