package kv_test

import (
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/kv"
)

// proposing returns an evaluator with one unapplied entry.
func proposing(t *testing.T, p *place, ops ...command.Operation) *kv.Evaluator {
	e := kv.NewEvaluator(p.e, p.m)
	data, _ := evaluate(t, e, p.m.Meta().Applied+1, p.clock, ops...)
	e.Proposed(data)
	return e
}

func TestForkReadsOneProposedState(t *testing.T) {
	p := newPlace(t)
	p.want("applied", "OK", do("set", "old", "1", "px", "9000"))
	e := proposing(t, p, set("old", "2"), do("set", "new", "3", "px", "1000"))
	now, later := e.Fork(p.e, p.m.Frozen(), p.clock), e.Fork(p.e, p.m.Frozen(), p.clock+2000)
	data, _ := evaluate(t, e, p.m.Meta().Applied+2, p.clock, do("del", "old"))
	e.Proposed(data)

	goOn := func() bool { return true }
	replies, ok := now.Read([]command.Operation{get("old"), keyspace.KeyCountsRange(*every())}, nil, goOn)
	if !ok || string(replies[0].Bulk) != "2" {
		t.Fatalf("got %s, %v, want the value at the time of the fork", texts(replies), ok)
	}
	if got, _, err := keyspace.DecodeKeyCounts(&replies[1]); err != nil || got.Keys != 2 || got.Expires != 1 || got.TTL != 1000 {
		t.Errorf("got %+v, %v, want 2 keys, and one with 1000 ms to live", got, err)
	}
	if replies, ok = later.Read([]command.Operation{get("new")}, nil, goOn); ok {
		t.Errorf("got %s, although the expiry is not in the log", texts(replies))
	}
}

func TestMayChange(t *testing.T) {
	isDocument := func(database uint8, key []byte) bool { return database == 0 && string(key) == "doc" }
	for want, ops := range map[bool][]command.Operation{
		true:  {do("hset", "doc", "f", "w"), do("del", "doc"), keyspace.FlushRange(*every(), true)},
		false: {set("other", "1"), in(1, set("doc", "1"))},
	} {
		for _, op := range ops {
			p := newPlace(t)
			p.want("applied", "1", do("hset", "doc", "f", "v"))
			if got := proposing(t, p, op).MayChange(isDocument); got != want {
				t.Errorf("%q in database %d: got %v", op.Args, op.DB, got)
			}
		}
	}
}
