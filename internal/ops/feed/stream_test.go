package feed_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/feed"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
)

// cluster has real shards, whose answers get lost now and then.
type cluster struct {
	t      *testing.T
	store  *kvtest.Store
	layout *placement.Map
	now    time.Duration
	// faults is in how many cases of a hundred an operation fails; late has appends that are still on their way.
	faults int
	random *rand.Rand
	late   []command.Operation
	lost   katakv.ShardID // has no leader, and no replica that answers
	// wrote has what clients did in each shard, one element for each change, in the words of [cluster.delivered].
	wrote map[katakv.ShardID][]string
}

func newCluster(t *testing.T, seed uint64) *cluster {
	m := &placement.Map{Cluster: 5, Epoch: 1, FeatureLevel: katakv.MaxFeatureLevel, Shards: []placement.Shard{{ID: 1}}}
	for i, slots := range slot.Split(3) {
		m.Shards = append(m.Shards, placement.Shard{ID: katakv.ShardID(2 + i), Slots: &slots})
	}
	c := &cluster{
		t: t, store: kvtest.New(t, m.Shards), layout: m, random: rand.New(rand.NewPCG(seed, 1)),
		wrote: make(map[katakv.ShardID][]string),
	}
	c.store.KeepHistory(t)
	return c
}

// Ask implements [feed.Cluster].
func (c *cluster) Ask(operations []command.Operation, _ katakv.Consistency) []feed.Answer {
	answers := make([]feed.Answer, len(operations))
	for i := range operations {
		fate := c.random.IntN(100)
		if fate < c.faults || operations[i].NamesShard() && operations[i].Shard() == c.lost {
			answers[i].Reply = command.ErrorReply(katakv.Errorf(katakv.CodeTryAgain, "not now"))
			continue
		}
		if operations[i].Writes() && fate < 2*c.faults {
			c.late = append(c.late, operations[i])
			answers[i].Reply = command.ErrorReply(katakv.Errorf(katakv.CodeUnknown, "no answer"))
			continue
		}
		answers[i].Reply, _, answers[i].Index = c.store.Execute(&operations[i])
		if operations[i].Writes() && fate < 3*c.faults {
			answers[i].Reply = command.ErrorReply(katakv.Errorf(katakv.CodeUnknown, "the answer was lost"))
		}
	}
	return answers
}

// arrive executes some of the appends that were on their way.
func (c *cluster) arrive() {
	for len(c.late) > 0 && c.random.IntN(3) == 0 {
		i := c.random.IntN(len(c.late))
		c.store.Execute(&c.late[i])
		c.late = slices.Delete(c.late, i, i+1)
	}
}

func (c *cluster) run(words ...string) command.Reply {
	c.t.Helper()
	op := c.parse(words...)
	reply, _, _ := c.store.Execute(&op)
	if reply.Kind == command.ReplyError {
		c.t.Fatalf("%v: %v", words, reply.Err)
	}
	return reply
}

func (c *cluster) parse(words ...string) command.Operation {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	op, err := command.Parse(args)
	if err != nil {
		c.t.Fatalf("%v: %v", words, err)
	}
	return op
}

// write sets or deletes some keys of one slot together.
func (c *cluster) write(n int) {
	tag, keys := fmt.Sprintf("{%d}", c.random.IntN(40)), 1+c.random.IntN(5)
	transaction := txn.Transaction{}
	var changes []string
	for i := range keys {
		key := fmt.Sprintf("%s\xff%d", tag, i)
		if c.random.IntN(4) == 0 {
			transaction.Commands = append(transaction.Commands, c.parse("SET", key, ""), c.parse("DEL", key))
			changes = append(changes, "deleted "+key+" ")
			continue
		}
		value := strings.Repeat("v", c.random.IntN(100)) + fmt.Sprint(n)
		transaction.Commands = append(transaction.Commands, c.parse("SET", key, value))
		changes = append(changes, "set "+key+" "+value)
	}
	op, _ := transaction.Operation()
	_, shard, index := c.store.Execute(&op)
	for i, change := range changes {
		c.wrote[shard] = append(c.wrote[shard], fmt.Sprintf("%d-%d %d/%d %s", shard, index, i+1, keys, change))
	}
}

// entry is an entry of the stream.
type entry map[string]string

// entries returns those of the stream, and checks that their ids count them.
func (c *cluster) entries(key string) (all []entry) {
	c.t.Helper()
	for i, e := range c.run("XRANGE", key, "-", "+").Array {
		if _, n, _ := strings.Cut(string(e.Array[0].Bulk), "-"); n != fmt.Sprint(i+1) {
			c.t.Errorf("entry %d has the id %s", i+1, e.Array[0].Bulk)
		}
		fields := entry{}
		for f := 0; f < len(e.Array[1].Array); f += 2 {
			fields[string(e.Array[1].Array[f].Bulk)] = string(e.Array[1].Array[f+1].Bulk)
		}
		all = append(all, fields)
	}
	return all
}

// delivered returns what the stream says of each shard's changes. Those of a transaction must follow each other.
func (c *cluster) delivered(key string) map[katakv.ShardID][]string {
	delivered, last := make(map[katakv.ShardID][]string), entry{"part": "0/0"}
	for _, e := range c.entries(key)[1:] {
		var shard katakv.ShardID
		_, _ = fmt.Sscanf(e["transaction"], "%d-", &shard)
		delivered[shard] = append(delivered[shard], fmt.Sprintf("%s %s %s %s %s", e["transaction"], e["part"], e["event"], e["key"], e["value"]))
		if n, of, _ := strings.Cut(last["part"], "/"); n != of && e["transaction"] != last["transaction"] {
			c.t.Errorf("%v follows %v", e, last)
		}
		last = e
	}
	return delivered
}

func streamsOf(t *testing.T, text string) []cdc.FeedStream {
	t.Helper()
	streams, err := cdc.ParseFeedStreams(text, 0)
	if err != nil {
		t.Fatal(err)
	}
	return streams
}

// settle lets a stream get all changes, without faults.
func (c *cluster) settle(s *feed.Stream) {
	c.t.Helper()
	c.faults = 0
	idle := 0
	for range 1000 {
		c.now += time.Second
		if more, err := s.Step(c, c.layout, c.now); err != nil {
			c.t.Fatal(err)
		} else if more {
			idle = 0
		} else if idle++; idle == 2 { // a shard may have been split off
			return
		}
	}
	c.t.Fatal("the stream never has all changes")
}

// TestStreamHasEachChangeOnce lets two nodes write two streams at a time, while appends fail, are lost or come late, and a shard is split.
func TestStreamHasEachChangeOnce(t *testing.T) {
	defer feed.LimitBatches(1000, 1200)()
	for seed := range uint64(10) {
		c := newCluster(t, seed)
		definitions := streamsOf(t, "changes?values=true other?values=true")
		writers := make([]*feed.Stream, 4)
		begin := func(i int) { writers[i] = feed.NewStream(&definitions[i%2], definitions) }
		for i := range writers {
			begin(i)
			c.settle(writers[i])
		}
		c.faults = 5
		for n := range 200 {
			c.write(n)
			c.arrive()
			c.now += time.Second
			i := c.random.IntN(len(writers))
			_, _ = writers[i].Step(c, c.layout, c.now)
			if c.random.IntN(30) == 0 {
				begin(i)
			}
			if n == 100 {
				c.split(3, 9, 8000)
			}
		}
		for i, key := range []string{"changes", "other"} {
			c.settle(writers[i])
			delivered := c.delivered(key)
			for shard, want := range c.wrote {
				got := delivered[shard]
				for i := range max(len(got), len(want)) {
					if i >= len(got) || i >= len(want) || got[i] != want[i] {
						t.Fatalf("seed %d, %s: of shard %v change %d is told as %.100q, want %.100q",
							seed, key, shard, i, got[min(i, len(got)):], want[min(i, len(want)):])
					}
				}
			}
		}
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func (c *cluster) split(shard, child katakv.ShardID, at katakv.Slot) {
	c.store.Split(c.t, shard, child, at)
	next := *c.layout
	next.Shards = slices.Clone(next.Shards)
	parent := next.Shard(shard)
	slots := *parent.Slots
	parent.Slots = &slot.Range{First: slots.First, Last: at - 1}
	next.Shards = append(next.Shards, placement.Shard{ID: child, Slots: &slot.Range{First: at, Last: slots.Last}})
	c.layout = &next
}

func TestStreamSaysWhatItLacks(t *testing.T) {
	c := newCluster(t, 1)
	definitions := streamsOf(t, "changes?prefix=a")
	s := feed.NewStream(&definitions[0], definitions)
	c.run("SET", "a", "before")
	c.settle(s)
	c.run("SET", "a", "1")
	c.run("SET", "b", "1")
	c.settle(s)
	c.run("SET", "a", "lost")
	c.store.KeepHistory(t) // deletes what there was
	c.settle(s)
	c.run("DEL", "a")
	c.settle(s)
	c.layout.Cluster++ // as katakv recover does
	s = feed.NewStream(&definitions[0], definitions)
	c.settle(s)
	check := func(want ...string) {
		t.Helper()
		var events []string
		for _, e := range c.entries("changes") {
			events = append(events, e["event"])
			if e["value"] != "" || e["event"] == "gap" && e["reason"] == "" {
				t.Errorf("got the entry %v", e)
			}
		}
		if !slices.Equal(events, want) {
			t.Errorf("the stream has %q, want %q", events, want)
		}
	}
	check("gap", "set", "gap", "deleted", "gap")
	c.run("DEL", "changes") // as FLUSHALL does
	c.run("SET", "a", "lost")
	c.settle(s)
	c.run("SET", "a", "2")
	c.settle(s)
	check("gap", "set")
}

// TestIdleStreamWritesNothing also lets a stream get no changes for long, and another node continue.
func TestIdleStreamWritesNothing(t *testing.T) {
	c := newCluster(t, 1)
	definitions := streamsOf(t, "changes?prefix=a other")
	streams := []*feed.Stream{feed.NewStream(&definitions[0], definitions), feed.NewStream(&definitions[1], definitions)}
	revision := func() string { return fmt.Sprint(c.run("KATA", "TYPE", "changes")) }
	run := func() {
		for range 100 {
			for _, s := range streams {
				c.settle(s)
			}
		}
	}
	run()
	before := revision()
	run()
	if now := revision(); now != before {
		t.Errorf("without changes the stream became %s, from %s", now, before)
	}
	for i := range 10 {
		c.run("SET", fmt.Sprint("b", i), "x")
	}
	run()
	if revision() == before {
		t.Error("the stream does not store its position while it gets no changes")
	}
}

// TestStreamWithoutAShard gets the changes of the other shards, however long one does not answer.
func TestStreamWithoutAShard(t *testing.T) {
	c := newCluster(t, 1)
	definitions := streamsOf(t, "changes")
	s := feed.NewStream(&definitions[0], definitions)
	c.settle(s)
	home := func(key string) katakv.ShardID {
		op := c.parse("GET", key)
		_, shard, _ := c.store.Execute(&op)
		return shard
	}
	key := "a"
	for c.lost = home("changes"); c.lost == home("changes"); key += "a" {
		c.lost = home(key)
	}
	other := "b"
	for home(other) == c.lost {
		other += "b"
	}
	for n := range 5 {
		c.run("SET", other, fmt.Sprint(n))
		for range 60 {
			c.now += time.Second
			_, _ = s.Step(c, c.layout, c.now)
		}
		if got := len(c.entries("changes")) - 1; got != n+1 {
			t.Fatalf("after %d minutes the stream has %d changes, want %d", n+1, got, n+1)
		}
	}
}

func TestStreamHasLongValues(t *testing.T) {
	c := newCluster(t, 1)
	definitions := streamsOf(t, "changes?values=true")
	s := feed.NewStream(&definitions[0], definitions)
	c.settle(s)
	long := strings.Repeat("x", 50_000)
	c.run("SET", "{a}1", long+"old")
	c.run("SET", "{a}1", long)
	c.run("SET", "{a}2", "", "EX", "1000")
	c.run("HSET", "{a}3", "f", "v")
	c.settle(s)
	var got []string
	for _, e := range c.entries("changes")[1:] {
		value, has := e["value"]
		got = append(got, fmt.Sprint(e["type"], " ", e["size"], " ", has, " ", len(value), " ", e["expires"]))
	}
	want := []string{"string 50003 false 0 ", "string 50000 true 50000 ", "string 0 true 0 1000000", "hash 1 false 0 "}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
