package search

import (
	"slices"
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/aggregate"
	"github.com/katakv/katakv/internal/store/search/match"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// aggregation is FT.AGGREGATE.
type aggregation struct {
	*Request
	plan   *aggregate.Plan
	result aggregate.Result
}

// parseAggregation parses the options and steps of FT.AGGREGATE, and compiles them into a plan. With WITHCURSOR it
// returns a task that computes rows in batches, if no row depends on other documents. Otherwise the task computes the
// whole result at once.
func parseAggregation(r *Request) (task, error) {
	p, sortKeys := newParser(r), false
	p.accept(aggregatePlanOption)
	var steps aggregate.Steps
	for p.more() {
		if rest, isStep, err := steps.Take(p.rest); isStep || err != nil {
			p.rest, p.err = rest, err
			continue
		}
		switch option := p.nextOption(); {
		case option == "ADDSCORES":
			r.match.WithScores = true
		case option == "WITHSORTKEYS":
			sortKeys = true
		case option == "WITHCURSOR":
			r.Cursor = &CursorOptions{Rows: defaultCursorRows, MaxIdle: MaxCursorIdle}
		case option == "COUNT" && r.Cursor != nil:
			r.Cursor.Rows = p.number(1)
		case option == "MAXIDLE" && r.Cursor != nil:
			r.Cursor.MaxIdle = min(time.Duration(p.number(1))*time.Millisecond, MaxCursorIdle)
		default:
			p.commonOption()
		}
	}
	if err := p.finish(); err != nil {
		return nil, err
	}
	r.needsBest = r.normalizes()
	options := aggregate.Options{
		Dialect: p.query.Dialect, Params: p.query.Params, AddScores: r.match.WithScores, Distances: r.query.Distances,
		MaxBytes: r.memory.Bytes, SortKeys: sortKeys,
	}
	if knn := r.query.KNN; knn != nil {
		options.Nearest = &aggregate.Nearest{K: knn.K, Distance: slices.Index(options.Distances, knn.As)}
	}
	plan, err := steps.Plan(r.index, options)
	if err == nil && r.Cursor != nil {
		if stream := plan.NewStream(r.goOn); stream != nil {
			r.Scan = &Scan{CapacityBytes: r.memory.Bytes, batchKeys: firstBatchKeys}
			return &batch{Request: r, stream: stream}, nil
		}
	}
	return &aggregation{Request: r, plan: plan}, err
}

func (*aggregation) encodeRound(*encoder) {}

// documents returns a function that adapts a match of the query to the input of an aggregation. The key's value is read
// from the shard's view only if a step needs it. To avoid allocations, every call returns the same Document, which is
// valid until the next call.
func (r *Request) documents(view View) func(*match.Row) *aggregate.Document {
	var row *match.Row
	doc := aggregate.Document{
		Content: func() (schema.Content, error) { return view.load(row.Key) },
		SortKey: func(field int) schema.SortKey { return row.SortKeyOf(field) },
	}
	return func(next *match.Row) *aggregate.Document {
		row, doc.Key, doc.Distances = next, next.Key, next.Distances
		doc.Score = r.match.Scorer.Scale(next.Score, r.best.score)
		return &doc
	}
}

// answer runs FT.AGGREGATE on one shard. It passes each match of the query through the plan's first stage, and returns
// the encoded partial result (groups or top rows) for the client's node to merge.
func (a *aggregation) answer(_ *decoder, view View) ([]byte, error) {
	shard, documentOf := a.plan.NewShard(a.goOn), a.documents(view)
	err := match.Each(view.Segments, a.query, a.match, a.goOn, func(row *match.Row) error {
		err := shard.Add(documentOf(row))
		if err != nil {
			return err
		}
		return view.Holding.holdResults(answerCopies * shard.Bytes())
	})
	if err != nil {
		return nil, err
	}
	return shard.Finish(), nil
}

// receive merges the partial results of all shards into the result of FT.AGGREGATE, on the client's node. One round of
// answers always suffices. It fails if they exceed the request's memory limit.
func (a *aggregation) receive(answers [][]byte) (done bool, err error) {
	size := 0
	for _, answer := range answers {
		size += len(answer)
	}
	if size > a.memory.Bytes { // checked first, because merging needs as much memory again
		return false, errLargeResult(a.memory.Bytes)
	}
	a.result, err = a.plan.Merge(answers, a.goOn)
	return true, err
}

func (a *aggregation) reply(protocol int) command.Reply { return RowsReply(a.result, protocol) }

// RowsReply returns rows of FT.AGGREGATE as the reply for a client, in version 2 or 3 of RESP. A row is a map of its
// properties. With WITHSORTKEYS it is an array of its sort key and that map.
func RowsReply(result aggregate.Result, protocol int) command.Reply {
	results := newResults(protocol, result.Total)
	for _, row := range result.Rows {
		if row.Kind == command.ReplyArray { // see [aggregate.Options.SortKeys]
			results.add("sortkey", row.Array[0])
			row = row.Array[1]
		}
		results.add("extra_attributes", row)
		results.endResult()
	}
	return results.reply()
}
