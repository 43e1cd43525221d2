package kv

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// Sandbox executes commands on keys of any slots, over a reader that stands in for the engine. Its changes never become
// a log entry: they are turned into patches, which the shards apply.
type Sandbox struct {
	limits SandboxLimits
	host   SandboxHost
	e      *Evaluator
	// Demands are those of the runs since Begin that were not refused. UsedTime is set once a command has read the
	// time.
	Demands  Demands
	UsedTime bool
}

// SandboxHost supplies a sandbox with data, and observes what its commands depend on.
type SandboxHost interface {
	engine.Reader
	// KeyUsed is called before a key is read or written, and KeyExpired when its stored record counts as absent.
	KeyUsed(database uint8, key []byte)
	KeyExpired(database uint8, key []byte)
	// FieldChecked is called when a command depends on whether a hash field with an expiry time has expired.
	FieldChecked(of layout.ValueID, at int64, expired bool)
	// HasRead reports whether the record of a key was read since Begin.
	HasRead(database uint8, key []byte) bool
	// MayGuess is called before a command. If it returns true, Guess follows, and may replace the command's result.
	MayGuess(op *command.Operation) bool
	Guess(op *command.Operation, reply command.Reply) (guess command.Reply, ok bool)
	// List completes a new answer with the replies of the shards. If those are not available yet, it refuses the run.
	List(a *keyspace.Answer) error
	// Staged returns the staging key that has a complete copy of a collection for the key to, or nil. stageable reports
	// whether Stage can make one, which refuses the run.
	Staged(source layout.ValueID, database uint8, to []byte) (key []byte, stageable bool)
	Stage(source layout.ValueID, database uint8, to []byte, allowOOM bool)
}

// SandboxLimits are what the cluster allows commands.
type SandboxLimits struct {
	MaxValueBytes int
	// TotalBytes is [CommandMemory.TotalBytes].
	TotalBytes int
	Bloom      placement.BloomDefaults
	// FeatureLevel is that of the cluster.
	FeatureLevel katakv.FeatureLevel
	// Journals is [Settings.Journals].
	Journals bool
	// Standby is [ShardState.Standby].
	Standby bool
	// Full makes commands see their database as full.
	Full bool
	// DatabaseZero is the database that the client calls 0: zero or [slot.Single].
	DatabaseZero uint8
	// Subscribers counts the receivers of the messages that scripts publish; nil: there are none.
	Subscribers command.Subscriptions
	// Scripts is [Host.Scripts].
	Scripts command.ScriptSupervisor
	// LoadTime is [Host.LoadTime].
	LoadTime int64
	// Accesses, unless nil, gets the accesses to keys.
	Accesses AccessReporter
}

// Demands are the checks that a shard would have applied to the commands on a workspace, including those that scripts
// have called. The transaction that stores the results must pass the same checks.
type Demands struct {
	// Writes is set if a shard that accepts no writes would have refused a command, and DenyOOM if a full database
	// would have.
	Writes, DenyOOM bool
}

func (d *Demands) add(op *command.Operation) {
	d.Writes, d.DenyOOM = d.Writes || op.DeclaresWrites(), d.DenyOOM || op.DenyOOM()
}

// NewSandbox returns a sandbox, in which a cross-shard executor runs commands on data that host supplies. It is an
// evaluator for an imaginary shard that owns all slots. Call Begin first.
func NewSandbox(host SandboxHost, limits SandboxLimits) *Sandbox {
	e := NewEvaluator(host, &ShardState{meta: layout.Meta{Slots: new(slot.All)}, Accesses: limits.Accesses})
	e.shard.Subscribers, e.shard.Standby = limits.Subscribers, limits.Standby
	e.Attach(Host{Scripts: limits.Scripts, LoadTime: limits.LoadTime})
	e.Configure(Settings{
		MaxValueBytes: limits.MaxValueBytes, FeatureLevel: limits.FeatureLevel, Journals: limits.Journals,
		Bloom:  limits.Bloom,
		Events: keyevent.Classes(math.MaxUint16), // each shard drops the classes that nobody has subscribed to
	})
	e.tx.mode, e.tx.sandbox = modeSandbox, &Sandbox{limits: limits, host: host, e: e}
	return e.tx.sandbox
}

// Begin discards all changes. New ones get revisions at an index, which must be above that of everything in the host.
func (s *Sandbox) Begin(index katakv.Index) {
	s.e.shard.meta.Applied, s.Demands, s.UsedTime = index-1, Demands{}, false
	s.e.Begin(index, layout.Stamp{})
}

// Run calls do, which executes commands as of the time now. If they are refused, it rolls back their changes and their
// Demands, and returns the refusal. Runs with the same seed and number make the same random choices, so that a run can
// be repeated.
func (s *Sandbox) Run(now int64, seed, number uint64, do func()) (refusal *katakv.Error) {
	t, demands := &s.e.tx, s.Demands
	t.begin()
	s.e.pending.state.Time, t.meter.used, t.failure, t.random = now, 0, nil, seeded(seed, number)
	t.write.allowRollback()
	do()
	t.write.endSavepoint(errLargeTransaction)
	if t.op = nil; t.refusal != nil {
		s.Demands = demands
	}
	return t.refusal
}

// Supervise replaces [SandboxLimits.Scripts]. Without a supervisor, scripts have small, fixed limits.
func (s *Sandbox) Supervise(scripts command.ScriptSupervisor) { s.e.tx.supervisor = scripts }

// Next executes a command during Run. It returns false if the run is refused.
func (s *Sandbox) Next(op *command.Operation, inTransaction bool) (command.Reply, bool) {
	t := &s.e.tx
	t.database, t.op = op.DB, op
	reply, ok := t.nextOrGuess(op)
	return reply, ok && !(inTransaction && t.write.abortedBy(&reply))
}

// Tx returns the state as the running command sees it.
func (s *Sandbox) Tx() command.Tx { return &s.e.tx }

// Revision reads the revision of a key during Run.
func (s *Sandbox) Revision(database uint8, key []byte) katakv.Revision {
	s.e.tx.read.useDatabase(database)
	return s.e.tx.read.Find(key).Revision
}

// Require calls [txn.Watched.Require] during Run.
func (s *Sandbox) Require(w *txn.WatchedIn) bool {
	s.e.tx.read.useDatabase(w.DB)
	return w.Require(&s.e.tx)
}

// Written reports whether a key was written or deleted since Begin.
func (s *Sandbox) Written(database uint8, key []byte) bool {
	return s.e.pending.hasRecord(database, key)
}

// Bytes returns the approximate size of the changes.
func (s *Sandbox) Bytes() int { return s.e.Bytes() }

// Patches returns the changes as [logical.PendingPatches] does, and their key events.
func (s *Sandbox) Patches() ([]patch.Patch, []logical.WrittenRecord, []keyevent.Event, error) {
	patches, records, err := logical.PendingPatches(s.e.pending.index, s.e.pending.list, s.e.finalAnnotations())
	return patches, records, s.e.pending.events, err
}

var errOnlyCopies = katakv.Errorf(katakv.CodeCrossSlot,
	"a cross-slot transaction cannot iterate over the keyspace: run that command outside the transaction")

// nextOrGuess executes one command of a transaction or script. In a sandbox, the command may need data that has not
// been fetched from its shard yet. The host may then supply a guessed reply, so that the script continues and reveals
// what else it needs. Such a run is refused at its end, and repeated with the data.
func (t *tx) nextOrGuess(op *command.Operation) (command.Reply, bool) {
	if t.mode != modeSandbox || !t.sandbox.host.MayGuess(op) {
		return t.runNested(t.write.mayExecute(op), op)
	}
	before := t.eval.pending.beginSavepoint()
	reply, ok := t.runNested(t.write.mayExecute(op), op)
	// Later commands must not see half a write. A needless rollback would discard the indexes of all earlier writes.
	t.eval.pending.endSavepoint(before, ok || t.eval.pending.changes == before.changes)
	if guess, found := t.sandbox.host.Guess(op, reply); found {
		t.refusal, t.failure = nil, nil // the host refuses the run at its end
		return guess, true
	}
	return reply, ok
}

// DatabaseZero implements [command.Tx].
func (x *execution) DatabaseZero() uint8 {
	if x.mode == modeSandbox {
		return x.sandbox.limits.DatabaseZero
	}
	return 0
}
