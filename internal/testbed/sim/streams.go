package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/datatype/stream"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// streams are clients of one stream: producers add entries, readers read on from the last id that they have seen, and
// consumers of groups share the entries. [simcheck.Streams] checks at the end what happened to each entry.
type streams struct {
	load
	key     []byte // nil if the plan has no stream
	db      uint8
	trims   bool
	quiet   bool // entries come seldom, so that a reader which misses one waits in vain
	exact   bool // no clock is wrong
	count   int
	history []simcheck.StreamEvent
	groups  []string // those that certainly exist
}

const (
	// firstStreamClient is the first client number of these clients. Others use other ranges.
	firstStreamClient                              = 1 << 25
	streamsShare                                   = 0.4
	streamProducers, streamReaders, groupConsumers = 2, 2, 3
	// keptEntries is how many entries a reader has read since the one up to which it trims the stream.
	keptEntries = 40
)

// newStreams starts the clients in a share of the plans.
func newStreams(c *Cluster, faults []Fault) *streams {
	rng := newRand(c.opts.Seed, "streams")
	s := &streams{load: load{cluster: c}, db: pick(rng, uint8(0), 0, 3)}
	s.trims, s.quiet = chance(rng, 0.5), chance(rng, 0.4)
	s.exact = !hasInexactClocks(faults)
	if !c.runsLoad("streams", rng, streamsShare) {
		return s
	}
	s.key = []byte("stream")
	for range streamProducers {
		p := s.client()
		p.repeat(p.add)
	}
	for range streamReaders {
		r := s.client()
		r.fromLastID = chance(r.rng, 0.5)
		r.repeat(r.read)
	}
	for i := range 1 + rng.IntN(2) {
		for range groupConsumers {
			g := s.client()
			g.group = fmt.Sprintf("group %d", i)
			g.repeat(g.consume)
		}
	}
	return s
}

// streamClient is a producer, a reader or a consumer.
type streamClient struct {
	loadClient
	streams *streams
	seen    []simcheck.StreamID // a reader's last ids
	// fromLastID means that a reader begins with the entries that are added after its first read.
	fromLastID bool
	group      string // a consumer's
	joined     bool   // the group exists
	unsure     bool   // a consumer may have been given entries without the reply
}

func (s *streams) client() *streamClient {
	s.count++
	return &streamClient{streams: s, loadClient: newLoadClient(&s.load, firstStreamClient+s.count, s.db)}
}

// record adds a step to the history. A refusal is an error of the cluster unless it is for the time being.
func (w *streamClient) record(
	step simcheck.StreamStep, a *requestResult, entries ...simcheck.StreamEntry,
) *simcheck.StreamEvent {
	s := w.streams
	if a.reply.Kind == command.ReplyError &&
		(a.outcome == katakv.OutcomeApplied || a.reply.Err.Code == katakv.CodeNoGroup) {
		s.cluster.fail(fmt.Errorf("client %d of the stream is answered: %w", w.number, a.reply.Err))
	}
	s.history = append(s.history, simcheck.StreamEvent{
		Client: w.number, Step: step, Call: a.call, Return: a.end, Outcome: a.outcome, Group: w.group, Entries: entries,
		Unread: !a.fromReplicas,
	})
	h := &s.history[len(s.history)-1]
	if s.cluster.trace.hasLog() {
		s.cluster.logf("stream: %v", h)
	}
	return h
}

// add adds an entry, or several in one transaction.
func (w *streamClient) add() {
	if w.streams.quiet && w.rng.IntN(15) > 0 {
		w.next()
		return
	}
	var values []string
	t := txn.Transaction{DB: w.db}
	for range pick(w.rng, 1, 1, 3) {
		w.streams.count++
		value := fmt.Sprintf("entry %d", w.streams.count)
		values = append(values, value)
		t.Commands = append(t.Commands, command.New("xadd", w.streams.key, []byte{'*'}, []byte("value"), []byte(value)))
	}
	op := t.Commands[0]
	if len(values) > 1 {
		op, _ = t.Operation()
	}
	w.send(maxPatience, op, func(a requestResult) {
		replies := a.reply.Array
		if len(values) == 1 {
			replies = []command.Reply{a.reply}
		}
		for i, value := range values {
			e := simcheck.StreamEntry{Value: value}
			if a.outcome == katakv.OutcomeApplied && i < len(replies) {
				e.ID = idIn(&replies[i])
			}
			w.record(simcheck.AddEntry, &a, e)
		}
		w.next()
	})
}

// drawWait draws the arguments that limit a read and make it wait. patience is how long the client waits for the
// answer.
func (w *streamClient) drawWait(args [][]byte) (_ [][]byte, wait, patience time.Duration, count int) {
	if count = pick(w.rng, 0, 1, 5); count > 0 {
		args = append(args, []byte("COUNT"), strconv.AppendInt(nil, int64(count), 10))
	}
	patience = maxPatience
	if chance(w.rng, 0.7) {
		wait = between(w.rng, 50*time.Millisecond, longestWait)
		patience = wait + time.Second
		timeout := wait.Milliseconds()
		if w.rng.IntN(8) == 0 { // without limit: the wait ends when the client gives up
			timeout = 0
		}
		args = append(args, []byte("BLOCK"), strconv.AppendInt(nil, timeout, 10))
	}
	return args, wait, patience, count
}

// recordRead records a read that may have waited. If it returned nothing, no entry may have been there until shortly
// before its timeout (Until), unless clocks are wrong.
func (w *streamClient) recordRead(
	step simcheck.StreamStep, a *requestResult, wait time.Duration,
) *simcheck.StreamEvent {
	var entries []simcheck.StreamEntry
	if len(a.reply.Array) == 2 {
		entries = entriesIn(&a.reply.Array[1])
	}
	h := w.record(step, a, entries...)
	if w.streams.exact && len(entries) == 0 && wait > 0 {
		h.Until = workload.EarliestTimeout(a.call, wait)
	}
	return h
}

// read reads on from the last id, and may trim the stream behind itself.
func (w *streamClient) read() {
	var last simcheck.StreamID
	if n := len(w.seen); n > 0 {
		last = w.seen[n-1]
	}
	if n := len(w.seen) - keptEntries; n > 0 && w.streams.trims && w.rng.IntN(20) == 0 {
		w.trim(w.seen[n])
		return
	}
	args, wait, patience, count := w.drawWait(nil)
	after := stream.ID(last).AppendText(nil)
	if w.fromLastID && len(w.seen) == 0 {
		after = []byte{'$'}
	}
	args = append(args, []byte("STREAMS"), w.streams.key, after)
	w.send(patience, command.New("xread", args...), func(a requestResult) {
		if after[0] == '$' && a.reply.NoElements() {
			w.next() // nobody knows behind which entry it has waited
			return
		}
		h := w.recordRead(simcheck.ReadEntries, &a, wait)
		h.ID, h.Limited = last, len(h.Entries) == count
		if after[0] == '$' && len(h.Entries) > 0 {
			before, _ := stream.ID(h.Entries[0].ID).Prev()
			h.ID = simcheck.StreamID(before)
		}
		for _, e := range h.Entries {
			w.seen = append(w.seen, e.ID)
		}
		w.next()
	})
}

func (w *streamClient) trim(below simcheck.StreamID) {
	op := command.New("xtrim", w.streams.key, []byte("MINID"), stream.ID(below).AppendText(nil))
	w.send(maxPatience, op, func(a requestResult) {
		w.record(simcheck.TrimEntries, &a).ID = below
		w.next()
	})
}

// consume gets entries for a consumer: new ones, its own pending ones, or those that others have not acknowledged.
func (w *streamClient) consume() {
	key, group, name := w.streams.key, []byte(w.group), strconv.AppendInt(nil, int64(w.number), 10)
	args := [][]byte{[]byte("GROUP"), group, name}
	switch {
	case !w.joined:
		w.createGroup()
	case w.unsure || w.rng.IntN(10) == 0:
		args = append(args, []byte("STREAMS"), key, []byte{'0'})
		w.send(maxPatience, command.New("xreadgroup", args...), func(a requestResult) {
			w.unsure = w.unsure && a.outcome != katakv.OutcomeApplied
			w.acknowledge(w.recordRead(simcheck.ListPending, &a, 0).Entries)
		})
	case w.rng.IntN(6) == 0:
		idle := strconv.AppendInt(nil, w.rng.Int64N(3000), 10)
		op := command.New("xautoclaim", key, group, name, idle, []byte{'0'}, []byte("COUNT"), []byte{'9'})
		w.send(maxPatience, op, func(a requestResult) {
			var entries []simcheck.StreamEntry
			if len(a.reply.Array) == 3 {
				entries = entriesIn(&a.reply.Array[1])
			}
			w.unsure = w.unsure || a.outcome == katakv.OutcomeUnknown
			w.acknowledge(w.record(simcheck.ClaimEntries, &a, entries...).Entries)
		})
	default:
		args, wait, patience, _ := w.drawWait(args)
		args = append(args, []byte("STREAMS"), key, []byte{'>'})
		w.send(patience, command.New("xreadgroup", args...), func(a requestResult) {
			w.unsure = w.unsure || a.outcome == katakv.OutcomeUnknown
			w.acknowledge(w.recordRead(simcheck.DeliverEntries, &a, wait).Entries)
		})
	}
}

// createGroup creates the consumer's group unless another consumer has done so.
func (w *streamClient) createGroup() {
	op := command.New("xgroup", []byte("CREATE"), w.streams.key, []byte(w.group), []byte{'0'}, []byte("MKSTREAM"))
	w.send(maxPatience, op, func(a requestResult) {
		w.joined = a.outcome == katakv.OutcomeApplied ||
			a.reply.Kind == command.ReplyError && a.reply.Err.Code == katakv.CodeGroupExists
		if w.joined && !slices.Contains(w.streams.groups, w.group) {
			w.streams.groups = append(w.streams.groups, w.group)
		}
		w.next()
	})
}

// acknowledge acknowledges entries, or leaves them to others, like a consumer that is lost.
func (w *streamClient) acknowledge(entries []simcheck.StreamEntry) {
	if len(entries) == 0 || w.rng.IntN(4) == 0 {
		w.next()
		return
	}
	args := [][]byte{w.streams.key, []byte(w.group)}
	for _, e := range entries {
		args = append(args, stream.ID(e.ID).AppendText(nil))
	}
	w.send(maxPatience, command.New("xack", args...), func(a requestResult) {
		w.record(simcheck.AckEntries, &a, entries...)
		w.next()
	})
}

func idIn(r *command.Reply) simcheck.StreamID {
	id, _ := stream.ParseID(r.Bulk, 0)
	return simcheck.StreamID(id)
}

// entriesIn returns the entries in a reply. Those that were deleted have no fields, and are left out.
func entriesIn(r *command.Reply) (entries []simcheck.StreamEntry) {
	for i := range r.Array {
		if e := r.Array[i].Array; len(e) == 2 && len(e[1].Array) == 2 {
			entries = append(entries, simcheck.StreamEntry{ID: idIn(&e[0]), Value: string(e[1].Array[1].Bulk)})
		}
	}
	return entries
}
