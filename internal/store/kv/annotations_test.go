package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/history"
)

// annotated executes operations in one journaled entry, and describes the changes that a query finds there.
func (p *place) annotated(q cdc.Query, ops ...command.Operation) string {
	p.t.Helper()
	e := kv.NewEvaluator(p.e, p.m)
	e.Settings().Journals, q.From, q.Shard, q.MaxBytes = true, p.m.Meta().Applied+1, p.m.Shard(), 1
	data, _ := evaluate(p.t, e, q.From, p.clock, ops...)
	applyEntry(p.t, p.w, p.m, data)
	var lines []string
	page, err := cdc.DecodePage(new(read(p.m, p.e, q.Operation())))
	if err == nil {
		err = page.Changes.Each(func(c *cdc.KeyChange) bool {
			line := fmt.Sprintf("%s %s %s", c.Effect.Event(), c.Key, c.Value)
			if c.CrossShard.Shards > 0 {
				line += fmt.Sprint(" ", c.CrossShard)
			}
			if commands, _ := c.Edits.Commands(c.Key); c.HasEdits {
				line += fmt.Sprintf(" %s", commands)
			}
			lines = append(lines, strings.Join(strings.Fields(line), " "))
			return true
		})
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return strings.Join(lines, "; ")
}

func TestAppliedParticipantsKeepTheirChanges(t *testing.T) {
	for want, c := range map[string]struct{ inParticipant, after command.Operation }{
		"set a 5 {n1-1 2}; set a 6; applied {n1-1 2}": {incrBy("a", 5), incrBy("a", 1)},
		"set b 1; applied {n1-1 2}":                   {do("del", "a"), incrBy("b", 1)},
		"flushed {n1-1 2}; set b 1; applied {n1-1 2}": {keyspace.FlushRange(slot.All, false), incrBy("b", 1)},
	} {
		p, participant := newPlace(t), shardParticipant(attempt(1), c.inParticipant)
		applyEntry(t, p.w, p.m, history.ControlEntry(every(), 1, 1))
		participant.Writers = 2
		p.prepare(participant)
		commit := txn.StepOf(attempt(1), participant.Slot, txn.StepCommit)
		if got := p.annotated(cdc.Query{Values: true, Applied: true}, commit, c.after); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestEditsAreCompleteOrAbsent(t *testing.T) {
	push := do("rpush", "l", "x")
	for _, c := range []struct {
		want string
		ops  []command.Operation
	}{
		{"set l [[RPUSH l x] [LTRIM l 0 -3]]", []command.Operation{push, do("rpop", "l", "2")}},
		{"set l []", []command.Operation{do("expire", "l", "100")}},
		{"deleted l; set {l}2", []command.Operation{push, do("rename", "l", "{l}2")}},
		{"set l", []command.Operation{push, do("rpush", "l", strings.Repeat("v", 9<<20))}},
		{"set l", []command.Operation{do("del", "l"), do("rpush", "l", strings.Repeat("v", 5000)), push}},
		{"set s [[XGROUP CREATE s g 1-0 ENTRIESREAD -1]]", []command.Operation{do("xgroup|create", "s", "g", "1")}},
		{"set s", []command.Operation{do("xsetid", "s", "5"), do("xadd", "s", "6", "f", "v")}},
	} {
		p := newPlace(t)
		applyEntry(t, p.w, p.m, history.ControlEntry(every(), 1, 1))
		p.do(do("rpush", "l", strings.Repeat("v", 5000), "b", "c"), do("xadd", "s", "1", "f", "v"))
		if got := p.annotated(cdc.Query{Elements: true, Dumps: true}, c.ops...); got != c.want {
			t.Errorf("got %.200q, want %q", got, c.want)
		}
	}
}
