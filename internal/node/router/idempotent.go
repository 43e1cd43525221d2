package router

import (
	"cmp"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/store/command"
)

// CompleteRetention sets for how long a request id is remembered, unless the client did. The time travels with the
// request, so that all replicas forget the id at the same point.
func (t *Topology) CompleteRetention(idempotent *command.Idempotent) {
	if idempotent.Retention == 0 {
		idempotent.Retention = cmp.Or(t.Map.Settings.RequestRetention, katakv.DefaultRequestRetention)
	}
}

// mayRepeat reports whether a group may be sent again after an attempt of unknown outcome. On the cluster port it may
// not: another node may lead by then, and a redirect would say that nothing has happened.
func (g *group) mayRepeat() bool {
	return g.ids != noIDs && g.batch.Mode == Forward
}

// advice returns what the client should do after an unknown outcome.
func (g *group) advice() string {
	if g.ids != clientIDs {
		return "read before you retry"
	}
	return "send it again with the same request id"
}

// unknownOutcome turns the refusal of a later attempt into CodeUnknown, because an earlier attempt may still take
// effect.
func (g *group) unknownOutcome(err *katakv.Error) *katakv.Error {
	if err.Code.Outcome() == katakv.OutcomeUnknown {
		return err
	}
	return katakv.Errorf(katakv.CodeUnknown,
		"an attempt may or may not take effect, and no other one succeeded (%s): %s", err.Message, g.advice())
}

// hideRefusals rewrites the errors in the replies to a retried write as "outcome unknown", because an earlier attempt
// may still take effect. It keeps the errors that every attempt with the same request id gets: a shard stores those
// with the id, and never knows the script that it answers with CodeNoScript.
func (g *group) hideRefusals(replies []command.Reply) {
	for i := range replies {
		if replies[i].Kind != command.ReplyError {
			continue
		}
		switch subcode.Public(replies[i].Err.Code) {
		case katakv.CodeInvalid, katakv.CodeWrongType, katakv.CodeTooLarge, katakv.CodeReused, katakv.CodeKeyExists,
			katakv.CodeDamagedValue, katakv.CodeNoGroup, katakv.CodeGroupExists, katakv.CodeNoScript,
			katakv.CodeRolledBack:
		default:
			replies[i].Err = g.unknownOutcome(replies[i].Err)
		}
	}
}

// addFragmentsBySlot divides an operation with a request id by the slots of its keys, not only by shard. A shard's
// stored replies move with its slots, so a retry must have the same fragments even if slots have moved meanwhile. The
// fragments for one shard travel in one entry, and take effect together.
func (s *splitter) addFragmentsBySlot(call int, op *command.Operation) {
	groups := op.KeysBySlot()
	for _, g := range groups {
		shard, _ := s.topology.ShardAt(g.Of)
		s.addFragment(shard.ID, call, op, g.Keys)
	}
	s.merge(call, op, len(groups))
}
