package failures_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

type feedEvent struct {
	Position, Event, Key, Value, Xid string
	Shards                           int
	Error                            any
}

// bankCopy follows the accounts of the shared workload in a change feed.
type bankCopy struct {
	t        *testing.T
	balances map[string]int
	// moved and applied are, by xid, the sum of the changes and the number of parts of unfinished transactions.
	moved, applied map[string]int
	complete       int
}

func newBankCopy(t *testing.T) *bankCopy {
	return &bankCopy{t: t, balances: map[string]int{}, moved: map[string]int{}, applied: map[string]int{}}
}

func (b *bankCopy) take(e feedEvent) {
	switch e.Event {
	case "set":
		balance, _ := strconv.Atoi(e.Value)
		if old, known := b.balances[e.Key]; known {
			b.moved[e.Xid] += balance - old
		}
		b.balances[e.Key] = balance
	case "applied":
		if b.applied[e.Xid]++; b.applied[e.Xid] < e.Shards {
			return
		}
		if b.complete++; b.moved[e.Xid] != 0 {
			b.t.Fatalf("the %d parts of %s add up to %d", e.Shards, e.Xid, b.moved[e.Xid])
		}
		delete(b.applied, e.Xid)
		delete(b.moved, e.Xid)
	}
}

// unfinished returns an error if the copy has a part of a transaction. Those within one shard have no xid.
func (b *bankCopy) unfinished() error {
	if len(b.applied) > 0 || b.moved[""] != 0 || len(b.moved) > 1 {
		return fmt.Errorf("the parts %v have moved %v", b.applied, b.moved)
	}
	return nil
}

// TestFeedsLinkTheParticipantsOfTransactions follows the bank of the shared workload in both feeds, while a shard is split.
func TestFeedsLinkTheParticipantsOfTransactions(t *testing.T) {
	t.Parallel()
	const filter = "prefix=account:&values=true&applied=true"
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 4})
	conn, overHTTP, position := harness.Dial(t, c.Nodes[0].Plain), newBankCopy(t), ""
	harness.Change(t, c, "set", "feed=true")
	harness.Change(t, c, "set", "feed-streams=changes?"+filter)
	awaitKey(t, conn, "changes")
	read := func() error {
		answer, err := harness.HTTPDo("GET", c.Nodes[0].HTTP, "/v1/changes?follow=false&atomic=true&"+filter+"&after="+position, nil)
		if err != nil || answer.Status != http.StatusOK {
			return cmp.Or(err, fmt.Errorf("%s", answer.Body))
		}
		var events []feedEvent
		for line := range bytes.Lines(answer.Body) {
			var e feedEvent
			if err := json.Unmarshal(line, &e); err != nil || e.Error != nil {
				return fmt.Errorf("the feed says %s", line)
			}
			events = append(events, e)
		}
		for _, e := range events {
			if overHTTP.take(e); e.Position != "" && overHTTP.unfinished() != nil {
				t.Fatalf("a position is inside a transaction: %v", overHTTP.unfinished())
			}
			position = cmp.Or(e.Position, position)
		}
		return nil
	}
	harness.Eventually(t, read)
	harness.LoadWorkload(t, c.Nodes[0].Plain)
	w := harness.StartWorkload(t, c.Nodes[0].Plain)
	for round := range 4 {
		if w.Advance(t); round == 1 {
			harness.Change(t, c, "split", "s1")
		}
		harness.Eventually(t, read)
	}
	w.Stop()
	harness.Do(t, conn, "DEL", "a", "b", "c", "d") // its parts change nothing
	if harness.Eventually(t, read); overHTTP.complete < 5 {
		t.Errorf("only %d transactions have an xid", overHTTP.complete)
	}
	harness.Eventually(t, func() error {
		inStream := newBankCopy(t)
		for _, entry := range harness.Do(t, conn, "XRANGE", "changes", "-", "+").Elems {
			fields := map[string]string{}
			for pair := range slices.Chunk(entry.Elems[1].Elems, 2) {
				fields[pair[0].Text()] = pair[1].Text()
			}
			shards, _ := strconv.Atoi(fields["shards"])
			inStream.take(feedEvent{Event: fields["event"], Key: fields["key"], Value: fields["value"], Xid: fields["xid"], Shards: shards})
		}
		if inStream.complete < overHTTP.complete {
			return fmt.Errorf("the stream has %d of %d transactions", inStream.complete, overHTTP.complete)
		}
		return inStream.unfinished()
	})
}
