package blocking

import (
	"context"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

// maxUnprobedKeys is the number of keys up to which a pop tries each in turn. With more keys, one batch of reads that
// finds the non-empty ones takes fewer round trips.
const maxUnprobedKeys = 3

// executeFunc is [Config.Execute].
type executeFunc func(context.Context, router.Batch)

// each executes independent operations with the options of a batch.
func (execute executeFunc) each(
	ctx context.Context, batch router.Batch, operations []command.Operation,
) (replies []command.Reply, served []katakv.Served) {
	batch.Calls, replies = make([]router.Call, len(operations)), make([]command.Reply, len(operations))
	for i := range operations {
		batch.Calls[i].Operation = operations[i]
	}
	execute(ctx, batch)
	for i := range batch.Calls {
		replies[i], served = batch.Calls[i].Reply, appendServed(served, batch.Calls[i].Served)
	}
	return replies, served
}

func appendServed(all []katakv.Served, served katakv.Served) []katakv.Served {
	if served.Index == 0 || slices.Contains(all, served) {
		return all
	}
	return append(all, served)
}

// pop is the [attempter] for commands that take from lists or sorted sets.
type pop struct {
	execute executeFunc
	batch   router.Batch
}

func (*pop) after(int) string { return "" }

// attempt takes from the first key that has elements.
func (p *pop) attempt(ctx context.Context, blocked bool) (conclusive bool) {
	call := &p.batch.Calls[0]
	keys := call.Operation.Wait.Keys
	var exists []command.Reply // of the keys after the first
	var served []katakv.Served
	conclusive = true
	for i := range keys {
		if i == 1 && keys > maxUnprobedKeys {
			var probed []katakv.Served
			exists, probed = p.probe(ctx)
			served = append(served, probed...)
		}
		var result router.Call
		switch {
		case exists == nil || exists[i-1].Int > 0:
			result = p.take(ctx, i)
		case exists[i-1].Kind == command.ReplyError:
			result.Reply = exists[i-1]
		default:
			continue
		}
		switch {
		case result.Reply.NoElements():
			served = appendServed(append(served, result.ServedByShard...), result.Served)
		case result.Reply.WrongType() && blocked && keys > 1: // as in Redis, only a new command fails
			conclusive = false
		default:
			result.Operation = call.Operation
			*call = result
			return false
		}
	}
	call.Reply, call.ServedByShard = command.Reply{Kind: command.ReplyNilArray}, served
	return conclusive
}

// probe reads which of the keys after the first exist.
func (p *pop) probe(ctx context.Context) ([]command.Reply, []katakv.Served) {
	op := &p.batch.Calls[0].Operation
	reads := make([]command.Operation, op.Wait.Keys-1)
	for i := range reads {
		reads[i] = command.New("exists", op.Key(i+1))
		reads[i].DB, reads[i].NoTouch = op.DB, op.NoTouch
	}
	strong := p.batch
	strong.Read = katakv.Consistency{}
	return p.execute.each(ctx, strong, reads)
}

// take executes the command on its i-th key, in a transaction, where it does not block.
func (p *pop) take(ctx context.Context, i int) router.Call {
	batch, op := p.batch, p.batch.Calls[0].Operation.AtOnce(i)
	batch.Calls = []router.Call{{Operation: op}}
	call := &batch.Calls[0]
	if !op.OneSlot() {
		batch.Atomic = &router.Atomic{}
		p.execute(ctx, batch)
		return *call
	}
	alone := txn.Transaction{DB: op.DB, Commands: []command.Operation{op}}
	call.Operation, _ = alone.Operation()
	p.execute(ctx, batch)
	if call.Reply.Kind == command.ReplyArray && len(call.Reply.Array) == 1 {
		call.Reply = call.Reply.Array[0]
	}
	return *call
}

// streamRead is the [attempter] for XREAD and XREADGROUP.
type streamRead struct {
	execute executeFunc
	batch   router.Batch
	read    *stream.SpreadRead
	lastIDs *sharedReads
}

func (s *streamRead) after(i int) string { return string(s.read.After(i)) }

func (s *streamRead) attempt(ctx context.Context, _ bool) (conclusive bool) {
	if !s.learnLastIDs(ctx) {
		return false
	}
	call := &s.batch.Calls[0]
	replies, served := s.execute.each(ctx, s.batch, s.read.Reads())
	call.Reply, call.ServedByShard = s.read.Join(replies), served
	return call.Operation.Writes() || s.batch.Read.Level == katakv.LevelStrong
}

// learnLastIDs reads the streams' last ids if the command needs them. If it returns false, the reply is an error.
func (s *streamRead) learnLastIDs(ctx context.Context) bool {
	questions := s.read.AskLastIDs()
	if len(questions) == 0 {
		return true
	}
	call := &s.batch.Calls[0]
	var answers []command.Reply
	if call.Operation.Writes() || s.batch.Read.Level != katakv.LevelStrong || s.batch.Journey != nil {
		answers, _ = s.execute.each(ctx, s.batch, questions)
	} else {
		answers = s.lastIDs.do(&call.Operation, func() []command.Reply {
			// Other clients depend on these reads, so they outlive this one's connection.
			replies, _ := s.execute.each(context.WithoutCancel(ctx), router.Batch{Mode: router.Forward}, questions)
			return replies
		})
	}
	if err := s.read.Learn(answers); err != nil {
		call.Reply = command.ErrorReply(err)
		return false
	}
	call.Operation = s.read.Whole()
	return true
}
