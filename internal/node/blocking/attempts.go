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

// each executes independent operations as one batch, with the options of batch, such as its session and consistency
// level. It returns their replies, and the distinct shard positions at which they were served.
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

// attempt tries a blocking pop on several slots, such as BLPOP, once without blocking: it pops from the first key that
// has elements, and sets the command's reply. With more than maxUnprobedKeys keys, one batch of EXISTS saves the pops
// of empty keys. blocked says that the command has found its keys empty before. conclusive is set if all keys were
// empty, so that other waiting clients can rely on this attempt.
func (p *pop) attempt(ctx context.Context, blocked bool) (conclusive bool) {
	call := &p.batch.Calls[0]
	keys := call.Operation.Wait.Keys
	if keys > 1 {
		whole := call.Operation
		whole.Wait = nil
		batch := p.batch
		batch.Calls, batch.Atomic = []router.Call{{Operation: whole}}, &router.Atomic{}
		p.execute(ctx, batch)
		result := batch.Calls[0]
		ignoresType := blocked && result.Reply.WrongType()
		if !ignoresType {
			result.Operation = call.Operation
			*call = result
			return call.Reply.NoElements()
		}
	}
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
			// A newly arrived client would get WRONGTYPE, so it must not rely on this attempt.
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

// probe sends EXISTS for each key of a blocking pop except the first, which was tried already, so that empty keys need
// no pop. The reads are strong at any consistency level of the client, because a stale replica could hide an element.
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

// take executes a blocking pop on its i-th key only, and returns the answered call. It wraps the command in a
// transaction, because blocking commands do not block there. A command that still spans slots, such as BLMOVE, needs a
// cross-shard transaction. Otherwise the reply is unwrapped from the transaction's array.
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

// attempt tries an XREAD or XREADGROUP on several slots once without blocking: it reads the streams, and joins their
// replies into the command's. An empty result is conclusive for other waiting clients only if it cannot be stale, that
// is, for XREADGROUP or a strong read.
func (s *streamRead) attempt(ctx context.Context, _ bool) (conclusive bool) {
	if !s.learnLastIDs(ctx) {
		return false
	}
	call := &s.batch.Calls[0]
	replies, served := s.execute.each(ctx, s.batch, s.read.Reads())
	call.Reply, call.ServedByShard = s.read.Join(replies), served
	return call.Operation.Writes() || s.batch.Read.Level == katakv.LevelStrong
}

// learnLastIDs fetches each stream's last id if the command needs it: a blocking XREAD to resolve $, and XREADGROUP to
// know after which id to wait. It returns false after it has set an error reply.
func (s *streamRead) learnLastIDs(ctx context.Context) bool {
	questions := s.read.AskLastIDs()
	if len(questions) == 0 {
		return true
	}
	call := &s.batch.Calls[0]
	// A new entry wakes all XREAD clients of a stream, and they return together. So untraced strong reads of the same
	// streams share one query.
	var answers []command.Reply
	if call.Operation.Writes() || s.batch.Read.Level != katakv.LevelStrong || s.batch.Journey != nil ||
		s.batch.Provisional != nil {
		answers, _ = s.execute.each(ctx, s.batch, questions)
	} else {
		answers = s.lastIDs.do(&call.Operation, func() []command.Reply {
			// Other clients depend on these reads, so this client's disconnection must not cancel them.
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
