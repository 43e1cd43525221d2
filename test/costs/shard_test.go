package costs_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/fanout"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/testbed/require"
)

const (
	shardID = 1
	// start is the shard's time at first, in milliseconds.
	start = 1_800_000_000_000
	// tick is how far the time moves between two chances of the expiry sweep, in milliseconds.
	tick = 100
)

// cost is the work of commands.
type cost struct {
	records int64 // visited in the engine, including deleted ones
	logged  int64 // bytes
}

// countingReader counts the live records that are read from the engine.
type countingReader struct {
	engine.Reader
	records int64
}

func (r *countingReader) Get(key []byte) ([]byte, error) {
	r.records++
	return r.Reader.Get(key)
}

func (r *countingReader) GetShared(key []byte) ([]byte, error) { return r.Get(key) }

func (r *countingReader) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return r.ScanSkipping(span, visit, nil)
}

func (r *countingReader) ScanSkipping(span engine.Span, visit func(key, value []byte) bool, skip engine.Skip) error {
	return engine.ScanSkipping(r.Reader, span, r.counted(visit), skip)
}

func (r *countingReader) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	return r.Reader.ScanDown(span, r.counted(visit))
}

// counted counts the seek of a scan, and then its records.
func (r *countingReader) counted(visit func(key, value []byte) bool) func(key, value []byte) bool {
	r.records++
	return func(key, value []byte) bool {
		r.records++
		return visit(key, value)
	}
}

// shard is the leader of a shard with all slots, with the server's handlers of the commands on whole databases.
type shard struct {
	t         *testing.T
	engine    *pebble.Engine
	reader    countingReader
	state     *kv.ShardState
	writer    *kv.Writer
	evaluator *kv.Evaluator
	database  fanout.Database
	now       int64
	logged    int64
	// countWanted is set once the server has asked for a count in the background.
	countWanted bool
}

func newShard(t *testing.T) *shard {
	t.Helper()
	return newShardWith(t, pebble.Options{})
}

func newShardWith(t *testing.T, options pebble.Options) *shard {
	t.Helper()
	options.FS = vfs.NewMem()
	e, err := pebble.Open("engine", options)
	check(t, err)
	t.Cleanup(func() { check(t, e.Close()) })
	b, slots := e.NewBatch(), new(slot.All)
	layout.WriteMeta(b, shardID, &layout.Meta{
		Replica: 1, Slots: slots, Applied: 10, AppliedTerm: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1}},
	})
	check(t, e.Commit(b))
	s := &shard{t: t, engine: e, reader: countingReader{Reader: e}, now: start}
	m := &placement.Map{FeatureLevel: katakv.MaxFeatureLevel, Shards: []placement.Shard{{ID: shardID, Slots: slots}}}
	s.database = fanout.Database{Topology: router.NewTopology(1, m, func(katakv.ShardID) katakv.NodeID { return 1 }), Conn: s}
	s.restart()
	return s
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// restart forgets all that is not in the engine.
func (s *shard) restart() {
	state, err := kv.Open(s.engine, shardID)
	check(s.t, err)
	state.LoadKeyCounts(s.engine)
	s.state, s.writer, s.evaluator = state, kv.NewWriter(s.engine), kv.NewEvaluator(&s.reader, state)
	s.forgetCursors()
}

// forgetCursors has another node serve the next commands.
func (s *shard) forgetCursors() {
	s.database.Port = &fanout.Port{
		MaxListedBytes: keyspace.MaxListedBytes,
		Context:        context.Background(), Now: func() time.Time { return time.UnixMilli(s.now) },
		CountKeysSoon: func() { s.countWanted = true },
	}
}

// spent returns the work so far.
func (s *shard) spent() cost {
	return cost{records: s.reader.records + s.engine.Metrics().SkippedRecords, logged: s.logged}
}

// measure returns the work of a function.
func (s *shard) measure(work func()) cost {
	before := s.spent()
	work()
	after := s.spent()
	return cost{records: after.records - before.records, logged: after.logged - before.logged}
}

// evaluate returns the entry of some operations, and their replies.
func (s *shard) evaluate(ops ...command.Operation) ([]byte, []command.Reply) {
	s.evaluator.Begin(s.state.Meta().Applied+1, layout.Stamp{Clock: s.now, Time: s.now})
	result, err := s.evaluator.Execute(ops, kv.Options{})
	replies := result.Replies
	check(s.t, err)
	entry, err := s.evaluator.Entry()
	check(s.t, err)
	s.logged += int64(len(entry))
	return entry, replies
}

// commit executes operations as one entry.
func (s *shard) commit(ops ...command.Operation) {
	s.t.Helper()
	s.searchExpired()
	entry, replies := s.evaluate(ops...)
	for i := range ops {
		if i == len(replies) || replies[i].Kind == command.ReplyError {
			s.t.Fatalf("%.100q was not executed: %+v", ops[i].Args, replies[i:])
		}
	}
	if entry == nil {
		return
	}
	index := s.state.Meta().Applied + 1
	s.evaluator.Proposed(entry)
	_, err := s.writer.Apply(s.state, index, 1, entry)
	check(s.t, err)
	check(s.t, s.writer.Commit())
	s.evaluator.Applied(index)
}

// write commits the command of a line.
func (s *shard) write(format string, args ...any) {
	s.t.Helper()
	s.commit(s.parse(fmt.Sprintf(format, args...)))
}

func words(line string) (args [][]byte) {
	for word := range strings.FieldsSeq(line) {
		args = append(args, []byte(word))
	}
	return args
}

func (s *shard) parse(line string) command.Operation {
	s.t.Helper()
	op, err := command.Parse(words(line))
	if err != nil {
		s.t.Fatalf("%.100s: %v", line, err)
	}
	return op
}

// Forward implements [fanout.Conn]. It discards the effects of writes.
func (s *shard) Forward(calls []router.Call) {
	for i := range calls {
		op := &calls[i].Operation
		if op.Writes() {
			_, replies := s.evaluate(*op)
			calls[i].Reply = replies[0]
			continue
		}
		frozen := s.state.FrozenAt(s.now)
		s.state.ShareKeyCounts(frozen, []command.Operation{*op})
		calls[i].Reply = frozen.Read(&s.reader, op)
	}
	s.writer.SaveKeyCounts(s.state)
	check(s.t, s.writer.Commit())
}

// SendPartial implements [fanout.Conn].
func (*shard) SendPartial() bool { return true }

// try executes a command as the server does, but discards its effects. It returns the reply.
func (s *shard) try(args [][]byte) resp.Value {
	s.t.Helper()
	spec, err := command.Resolve(args)
	if err != nil {
		s.t.Fatalf("%.100q: %v", args, err)
	}
	r := &control.Request{Spec: spec, Args: args, W: resp.NewWriter(nil, resp.Protocol2), Topology: s.database.Topology}
	if handler := fanout.Handlers[spec.FullName()]; handler != nil {
		handler(s.database, r)
	} else if spec.Name == "flushdb" { // the shard's part of the transaction
		r.Reply(&s.database.Forward(keyspace.FlushRange(slot.All, false))[0].Reply)
	} else if op, err := spec.Operation(args); !r.Failed(err) {
		r.Reply(&s.database.Forward(op)[0].Reply)
	}
	encoded := r.W.Bytes()
	if encoded[0] == '-' {
		s.t.Errorf("%.100q: %s", args, encoded)
	}
	parser := resp.NewReplyParser(resp.ReplyLimits{MaxDepth: 8, MaxElements: 1 << 20, MaxBulkBytes: 1 << 26, MaxReplyBytes: 1 << 26})
	parser.Commit(copy(parser.Space(len(encoded)), encoded))
	reply, failure := parser.Next()
	check(s.t, failure)
	return reply
}

// pass lets some milliseconds pass, in which the expiry sweep runs as on an idle leader.
func (s *shard) pass(ms int64) {
	for end := s.now + ms; s.now < end; {
		s.now += tick
		for s.searchExpired(); s.evaluator.DeletionDue(s.now); s.searchExpired() {
			s.commit()
		}
	}
}

func (s *shard) searchExpired() { check(s.t, s.evaluator.Expiry().Search(&s.reader, s.now)) }

// collect runs the node's garbage collection until scans step over few deleted records.
func (s *shard) collect() {
	collector := s.engine.NewCollector()
	options := pebble.CollectOptions{
		MinBytes: 8 << 20, FlushDeletions: 1, UnderLoad: true, SpareBytes: func() int64 { return math.MaxInt64 },
	}
	require.Eventually(s.t, time.Minute, func() error {
		check(s.t, collector.Collect(s.t.Context(), options))
		all := engine.Span{Start: []byte{0}, End: []byte{0xff}}
		skipped := s.measure(func() { check(s.t, s.engine.Scan(all, func(_, _ []byte) bool { return true })) }).records
		if skipped > 100 {
			return fmt.Errorf("a scan steps over %d deleted records", skipped)
		}
		return nil
	})
}
