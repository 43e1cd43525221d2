package kv

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/requestid"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// The request ids of the Go client belong to sequences: see package requestid. The shard stores one record for each
// sequence, and each request overwrites the reply to the one before.
//
// Invariant: for the retention time after a request was executed, the shard that owns its slot has either its reply or
// a higher watermark. A split therefore copies all records to the new shard.
const (
	// maxExtendedBytes is the size up to which a record accepts more replies to the same request. KATA EACH adds them
	// slot by slot, and each rewrites the record. Further ones are stored as ordinary requests.
	maxExtendedBytes = 4 << 10
	// renewalsPerRetention is how often the deletion of a busy sequence is rescheduled within one retention time.
	renewalsPerRetention = 16
)

// sequence is what a shard knows about the sequence of one request id. The zero value stands for an ordinary id.
type sequence struct {
	number uint64           // of the request
	id     layout.RequestID // of the record
	key    []byte           // id.Key()
	// record is the stored record, if found is set.
	record layout.Sequence
	found  bool
	// replies are those of the record if they belong to this request.
	replies map[replyPlace]layout.SlotReply
}

// replyPlace distinguishes the replies to one request.
type replyPlace struct {
	database uint8
	slot     katakv.Slot
}

// sequenceOf parses a request id of the form that the Go client uses, a sequence name and a number, and reads the
// stored record of that sequence. The record has the number of the latest request, the watermark, and that request's
// replies. Any other id yields the zero value.
func (v *view) sequenceOf(id []byte) sequence {
	name, number, ok := requestid.Parse(id)
	if !ok || v.meta.Slots == nil {
		return sequence{}
	}
	s := sequence{number: number, id: layout.SequenceID(v.meta.Slots.First, name)}
	s.key = s.id.Key()
	data, found := v.raw(s.key)
	if !found {
		return s
	}
	if !layout.IsSequence(data) { // a client has chosen the record's id for a request
		return sequence{}
	}
	if s.record, s.found = layout.DecodeSequence(data), true; s.record.Number == number {
		replies := make(map[replyPlace]layout.SlotReply)
		v.fail(s.record.EachReply(func(r layout.SlotReply) { replies[replyPlace{r.Database, r.Slot}] = r }),
			"read a request sequence")
		s.replies = replies
	}
	return s
}

// released reports whether a later request of the sequence has superseded this one, whose reply is then gone. The
// request may have been executed, and must not be again.
func (s *sequence) released() bool { return s.number < s.record.Number }

// recall returns what a slot stores about a request of the sequence s, even if its retention time is over.
func (v *view) recall(s *sequence, id layout.RequestID) (r layout.Request, found bool) {
	if kept, ok := s.replies[replyPlace{id.Database, id.Slot}]; ok {
		return layout.Request{Until: s.record.Until, Fingerprint: kept.Fingerprint, Reply: kept.Reply}, true
	}
	// A request of a sequence also has an ordinary record if its reply was stored before level 13, or did not fit.
	return v.remembered(id)
}

// store stores the replies to a request for retries: in the record of its sequence s if that accepts them, and
// otherwise as one ordinary record for each slot. The caller must have deleted any ordinary records of the request.
func (q *requestTable) store(s *sequence, idempotent *command.Idempotent, replies ...layout.SlotReply) {
	switch {
	case s.released():
		// The client got the reply to a committed transaction, and its next request has overtaken this participant.
	case s.accepts(replies):
		q.advance(s, idempotent.Retention, replies)
	default:
		for i := range replies {
			r := &replies[i]
			id := layout.RequestID{Database: r.Database, Slot: r.Slot, ID: idempotent.ID}
			q.rememberReply(id, idempotent, r.Fingerprint, &r.Reply)
		}
	}
}

// accepts reports whether replies are stored in the record of the sequence, rather than as ordinary records of their
// own. A new request always replaces the record's contents. Further replies to the same request are added only while
// the record is small, because each addition rewrites it.
func (s *sequence) accepts(replies []layout.SlotReply) bool {
	switch {
	case !s.found:
		return s.key != nil
	case s.number > s.record.Number || s.record.Bytes() <= maxExtendedBytes:
		return true
	}
	return s.replaces(replies) // an old reply in the record would hide a new ordinary one
}

// replaces reports whether the record has a reply to the same request in the place of one of replies.
func (s *sequence) replaces(replies []layout.SlotReply) bool {
	for i := range replies {
		if _, replaces := s.replies[replyPlace{replies[i].Database, replies[i].Slot}]; replaces {
			return true
		}
	}
	return false
}

// repliesBesides returns the replies of a record that are not in the place of one of others.
func (q *requestTable) repliesBesides(record *layout.Sequence, others []layout.SlotReply) (kept []layout.SlotReply) {
	taken := make(map[replyPlace]bool, len(others))
	for i := range others {
		taken[replyPlace{others[i].Database, others[i].Slot}] = true
	}
	q.fail(record.EachReply(func(r layout.SlotReply) {
		if !taken[replyPlace{r.Database, r.Slot}] {
			kept = append(kept, r)
		}
	}), "read a request sequence")
	return kept
}

// advance rewrites the record of a sequence of request ids with the number of the current request, the new watermark,
// and that request's replies. It extends the record's retention, and updates the size of the table.
func (q *requestTable) advance(s *sequence, retention time.Duration, replies []layout.SlotReply) {
	d, old := q.pending, &s.record
	next := layout.Sequence{Until: old.Until, Number: s.number}
	// Replies of other slots to the same request stay. Those to an earlier request can go: the client sends one request
	// of a sequence at a time, and the watermark rejects late attempts.
	if old.Number == s.number && d.state.Clock < old.Until {
		next.Replies = old.Replies
		if s.replaces(replies) { // the record must not grow with each rollback under one id
			next.Replies, replies = nil, append(q.repliesBesides(old, replies), replies...)
		}
	}
	if until := q.endOfRetention(retention); !s.found {
		next.Until = until
	} else if until > old.Until {
		// The extra time lets the next requests keep the forget key, the index entry that schedules the deletion.
		next.Until = until + retention.Milliseconds()/renewalsPerRetention
		d.delete(s.id.ForgetKey(old.Until))
	}
	data := next.Encode(replies)
	d.set(s.key, data)
	cost, oldCost := s.id.Cost(len(data)), int64(0)
	if s.found {
		oldCost = s.id.Cost(old.Bytes())
	}
	if cost != oldCost || next.Until != old.Until {
		d.set(s.id.ForgetKey(next.Until), layout.EncodeCost(cost))
	}
	d.state.Remembered += cost - oldCost
	d.raiseLevel(layout.LevelSequences)
}
