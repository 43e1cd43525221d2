package kv_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// modelRequests is what a shard remembers of requests, by slot and id, and forgets at once when their time is over.
type modelRequests struct {
	clock int64
	known map[string]modelRequest
}

type modelRequest struct {
	asked, reply string
	until        int64
}

// after returns what is remembered for the next entry, whose clock is later by little, by much, or not at all.
func (m modelRequests) after(rng *rand.Rand) modelRequests {
	m.known = maps.Clone(m.known)
	switch rng.IntN(4) {
	case 0:
	case 1:
		m.clock += int64(rng.IntN(30_000))
	default:
		m.clock += int64(rng.IntN(1000))
	}
	m.clock = max(m.clock, noon)
	return m
}

// answer is what a client must see of an operation.
func (m *modelEntry) answer(op *command.Operation) string {
	if op.Idempotent == nil {
		return m.execute(op)
	}
	if !op.OneSlot() {
		return "error invalid: the keys of the request are in different slots: use a common hash tag"
	}
	id := fmt.Sprintf("%d %d %s", op.DB, op.Slot(), op.Idempotent.ID)
	asked := shown([]command.Operation{*op})
	clock := m.requests.clock
	if r, ok := m.requests.known[id]; ok && clock < r.until {
		if r.asked != asked {
			return "error reused: this request id was used for another command: nothing was changed; choose a new id for each command"
		}
		return r.reply
	}
	reply := "error too-large: the value to be answered is over 64 KiB, more than is remembered with a request id: " +
		"nothing was changed; take fewer elements, or write without asking for the old value"
	if !m.answersTooMuch(op) {
		reply = m.execute(op)
	}
	m.requests.known[id] = modelRequest{asked: asked, reply: reply, until: clock + max(1, op.Idempotent.Retention.Milliseconds())}
	return reply
}

// answersTooMuch reports whether the reply would be too large to be remembered.
func (m *modelEntry) answersTooMuch(op *command.Operation) bool {
	switch op.Spec.FullName() {
	case "getset", "getdel":
	case "set":
		if !slices.ContainsFunc(op.Args[3:], func(arg []byte) bool { return string(arg) == "get" }) {
			return false
		}
	default:
		return false
	}
	old, _ := m.find(modelKey{op.DB, string(op.Key(0))})
	return len(old.value) > katakv.MaxRememberedReplyBytes
}

// giveID makes a write a request: of a new id, or one that was used for the same or something else.
func (w *world) giveID(op command.Operation) command.Operation {
	if !op.Writes() {
		return op
	}
	id := fmt.Sprint("id ", w.rng.IntN(12))
	if w.rng.IntN(2) == 0 {
		id = fmt.Sprintf("%.100q", op.Args[:2]) // the same one asks for the same, or nearly so
	}
	return idempotent(id, time.Duration(w.rng.IntN(3)*w.rng.IntN(10_000))*time.Millisecond, op)
}
