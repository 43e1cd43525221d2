package kv_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/largeelements"
)

// subkeyProbe counts the reads of collections.
type subkeyProbe struct {
	engine.Reader
	reads int
}

func (p *subkeyProbe) Get(key []byte) ([]byte, error) {
	if engine.CollectionOf(key) != nil {
		p.reads++
	}
	return p.Reader.Get(key)
}

func (p *subkeyProbe) GetShared(key []byte) ([]byte, error) { return p.Get(key) }

func (p *subkeyProbe) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	p.reads++
	return p.Reader.Scan(span, visit)
}

func TestLargeElementsAreLoadedOnlyWithMemory(t *testing.T) {
	l := newLeader(t)
	l.machine.Memory.Large = new(largeelements.Table)
	large := strings.Repeat("x", largeBytes)
	l.executeAll(t, do("hset", "large", "field", large, "small", "1"), do("hset", "small", "field", large[:8<<10]))
	// try reports whether a read with so much memory is answered. One that is deferred must have loaded nothing.
	try := func(op command.Operation, loan int) bool {
		probe := &subkeyProbe{Reader: l.engine}
		a := kv.NewAnswers(probe)
		a.Borrow(fixedLoan(loan))
		reply := a.Read(l.machine, &op)
		if kv.TakesTooLong(&reply) && probe.reads > 0 {
			t.Errorf("%s is deferred after %d reads", op.Args, probe.reads)
		}
		return reply.Err == nil
	}
	const little, plenty = largeBytes / 4, 4 * largeBytes
	for _, op := range []command.Operation{do("hget", "large", "field"), do("hgetall", "large")} {
		for range 10 { // each read of the field renews what is known
			if try(op, little) || !try(op, plenty) {
				t.Fatalf("%s does not depend on its memory", op.Args)
			}
		}
	}
	if !try(do("hget", "small", "field"), little) {
		t.Error("the read of another collection is deferred")
	}

	l.executeAll(t, do("hdel", "large", "field"))
	for range 10 {
		try(do("hget", "large", "small"), plenty)
	}
	if !try(do("hget", "large", "small"), little) {
		t.Error("a read is deferred long after the large field has gone")
	}
}

func TestValuesOfADocumentCountAsMemory(t *testing.T) {
	l := newLeader(t)
	l.executeAll(t, do("json.set", "k", "$", "["+strings.Repeat("1,", 50_000)+"1]"))
	l.machine.Memory.HeldBytes = heldBytes
	for _, op := range []command.Operation{
		do("json.type", "k", "$..*"), do("json.resp", "k"), do("json.numincrby", "k", "$..*", "1"),
		do("json.set", "k", "$[0:100]", `"`+strings.Repeat("x", 30_000)+`"`),
	} {
		replies, _ := l.executeAll(t, op)
		if !strings.Contains(replies[0], "MiB of memory") {
			t.Errorf("%.20s: got %.60s, want a refusal", op.Args, replies[0])
		}
	}
}
