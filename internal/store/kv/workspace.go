package kv

import (
	"bytes"
	"cmp"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Workspace executes commands whose keys are in several shards. It runs an [Evaluator] over the records and parts that
// the commands touch, which it reads from local replicas or has the caller fetch from the leaders. Nothing that it
// reads needs to be current: the caller validates the revisions of all keys when it commits the changes.
//
// Members, each a command or transaction, form a group that commits as one transaction:
//
//	Execute             runs a member. While it is incomplete: Requests, Answer, and Execute again
//	Seal                ends the group, and returns what to validate and to write
//	Committed or Reset  reports the result of the commit
//
// The workspace keeps its committed writes, so the next group need not wait until a replica has applied them. It is
// plain data, for one goroutine at a time.
type Workspace struct {
	limits    WorkspaceLimits
	seed      uint64
	evaluator *Evaluator
	cache     keyCache
	group     group
	run       memberRun
	needs     needs
	// sealed has the key of each write of the sealed group; nil for a rename.
	sealed []*cachedKey
	// staged are the copies that were begun since the last call of DiscardStaged.
	staged []*stagedCopy
	// index is that of the open group's draft. foreign is the last index given to a value that a shard has created.
	index, foreign katakv.Index
	finished       uint64 // members
}

// WorkspaceLimits are what the cluster allows commands.
type WorkspaceLimits struct {
	MaxValueBytes int
	// FeatureLevel is that of the cluster. Below feature level 11, keys are read and written whole.
	FeatureLevel katakv.FeatureLevel
	// Journals is [Evaluator.Journals].
	Journals bool
	// Full makes commands see their database as full.
	Full bool
	// DatabaseZero is the database that the client calls 0: zero or [slot.Single].
	DatabaseZero uint8
	// Subscribers counts the receivers of the messages that scripts publish; nil: there are none.
	Subscribers command.SubscriberCounter
}

// Source returns a snapshot of a local replica that holds a slot, however stale, or nil if there is none.
type Source func(s katakv.Slot) engine.Reader

// Member is a list of commands that take effect together, if no watched key has changed.
type Member struct {
	Commands []command.Operation
	Watched  []txn.WatchedIn
}

// Result is the result of executing a member. It is valid once the group's [Outcome] is validated.
type Result struct {
	// Incomplete is set if data was missing. Nothing was kept: answer the requests, and execute the member again.
	Incomplete bool
	// Changed is set if a watched key has another revision. [txn.Watched.AbsentSince] is passed on to the Outcome.
	Changed bool
	Replies []command.Reply
	// Err is set if the member was refused and rolled back. With [katakv.CodeNoRoom] it belongs into the next group.
	Err *katakv.Error
	// Keys are the keys that the member has used so far, without staging keys.
	Keys []UsedKey
}

// UsedKey is a key that commands have used.
type UsedKey struct {
	DB  uint8
	Key string
}

// group is what the finished members of the open group have read and demanded. Their writes are in the draft.
type group struct {
	members  int
	reads    []*keyRead
	byKey    map[UsedKey]*keyRead
	demands  Demands
	usedTime bool
	// retrying is set after an incomplete run.
	retrying bool
	guesses  guesses
}

// keyRead is a key whose state before the group matters.
type keyRead struct {
	key *cachedKey
	// hidden is set if the stored record has counted as absent.
	hidden      bool
	from, until int64
	absentSince katakv.Index
}

func (r *keyRead) present() bool { return r.key.record != nil && !r.hidden }

// memberRun is the state of one call of Execute.
type memberRun struct {
	local      Source
	now        int64
	incomplete bool
	misses     int // reads of records and parts that have to be fetched
	keys       []UsedKey
	used       map[UsedKey]bool
}

const (
	// firstWorkspaceIndex lies above the index of every real entry, so the values that a workspace creates have
	// creation revisions of their own. Groups count up from it, and values that shards create for the workspace count
	// down.
	firstWorkspaceIndex katakv.Index = 1 << 42
	// maxRetryAge is for how long, in milliseconds, an incomplete member is executed again at the same time. A script
	// may derive key names from the time, and would otherwise never find what was fetched for it.
	maxRetryAge = 250
)

var (
	errIncomplete = katakv.Errorf(katakv.CodeInternal, "the workspace lacks data")
	errOnlyCopies = katakv.Errorf(katakv.CodeCrossSlot,
		"a transaction on keys in several slots cannot go through all keys: do that before")
)

// NewWorkspace returns an empty workspace. seed makes the random choices of commands differ from those on others.
func NewWorkspace(seed uint64, limits WorkspaceLimits) *Workspace {
	w := &Workspace{limits: limits, seed: seed, index: firstWorkspaceIndex, foreign: firstWorkspaceIndex}
	all := slot.All
	e := NewEvaluator(workspaceReader{w}, &ShardState{meta: layout.Meta{Slots: &all}})
	e.workspace, e.MaxValueBytes, e.FeatureLevel = w, limits.MaxValueBytes, limits.FeatureLevel
	e.Events = keyevent.Classes(math.MaxUint16) // each shard drops the classes that nobody has subscribed to
	w.evaluator, e.Journals, e.Subscribers = e, limits.Journals, limits.Subscribers
	w.Reset()
	return w
}

// Reset forgets all keys and the open group. Call it after a commit that has failed or whose result is unknown.
func (w *Workspace) Reset() {
	w.cache.keys, w.cache.sweepAt, w.needs, w.sealed = make(map[UsedKey]*cachedKey), 0, needs{}, nil
	w.beginGroup()
}

func (w *Workspace) beginGroup() {
	w.evaluator.shard.meta.Applied = w.index
	w.index++
	w.evaluator.Begin(w.index, layout.Stamp{})
	w.group, w.cache.owners = group{byKey: make(map[UsedKey]*keyRead)}, make(map[layout.ValueID]*cachedKey)
}

// Bytes returns the approximate size of the open group's changes.
func (w *Workspace) Bytes() int { return w.evaluator.Bytes() }

// Execute executes a member after the earlier ones of its group. now is in milliseconds since 1970; all members of a
// group get the time of the first. local is used only during the call, and may be nil. The slices of the member must
// not change until the group is sealed.
func (w *Workspace) Execute(m Member, now int64, local Source) Result {
	return w.execute(m, now, local, false)
}

// Explore runs commands only to request the data that they lack, and keeps nothing else.
func (w *Workspace) Explore(commands []command.Operation, now int64, local Source) {
	w.execute(Member{Commands: commands}, now, local, true)
}

func (w *Workspace) execute(m Member, now int64, local Source, discard bool) Result {
	e, g := w.evaluator, &w.group
	t := &e.tx
	if g.members == 0 && (!g.retrying || now-e.draft.state.Time > maxRetryAge) {
		e.draft.state.Time = now
	}
	if w.limits.FeatureLevel < feature.Level11 {
		local = nil
	}
	w.run = memberRun{local: local, now: now, incomplete: discard, used: make(map[UsedKey]bool)}
	w.cache.runs++
	reads, demands := len(g.reads), g.demands
	t.begin()
	t.used, t.failure, t.random = 0, nil, seeded(w.seed, w.finished) // a repeated run makes the same random choices
	t.allowRollback()
	result := w.executeMember(&m)
	if !w.needs.filtersListings && w.readAbsentListedKey() {
		w.needs.filtersListings, w.run.incomplete = true, true
	}
	if w.run.incomplete {
		t.refuse(errIncomplete)
	}
	t.endSavepoint()
	if t.op = nil; t.refusal != nil {
		result, g.demands = Result{Err: t.refusal}, demands
	}
	if g.retrying = w.run.incomplete; g.retrying {
		result = Result{Incomplete: true}
		w.dropReads(reads)
		w.needDeclared(&m)
		if !discard {
			g.guesses = g.guesses.nextRun()
		}
	} else {
		g.members, w.finished, w.needs.answers = g.members+1, w.finished+1, nil
		g.guesses, w.needs.filtersListings = guesses{}, false
	}
	result.Keys, w.run = w.run.keys, memberRun{}
	return result
}

func (w *Workspace) executeMember(m *Member) (result Result) {
	t := &w.evaluator.tx
	for _, watched := range m.Watched {
		t.useDatabase(watched.DB)
		_, written := t.writer.draft.find(layout.AppendRecordKey(nil, watched.DB, watched.Key))
		if t.Find(watched.Key).Revision != watched.Revision || written {
			result.Changed = true
		}
	}
	if result.Changed {
		return result
	}
	for _, watched := range m.Watched {
		if r := w.group.byKey[UsedKey{watched.DB, string(watched.Key)}]; r != nil && watched.AbsentSince != 0 {
			r.absentSince = min(cmp.Or(r.absentSince, watched.AbsentSince), watched.AbsentSince)
		}
	}
	result.Replies = make([]command.Reply, 0, len(m.Commands))
	for i := range m.Commands {
		t.database, t.op = m.Commands[i].DB, &m.Commands[i]
		reply, ok := t.nextOrGuess(t.op)
		if !ok || len(m.Commands) > 1 && t.abortedBy(&reply) {
			break
		}
		result.Replies = append(result.Replies, reply)
	}
	return result
}

// dropReads forgets all reads of the group but the first n.
func (w *Workspace) dropReads(n int) {
	for _, r := range w.group.reads[n:] {
		delete(w.group.byKey, r.key.id)
	}
	w.group.reads = w.group.reads[:n]
}

// workspace returns the workspace on which commands are executed; nil in a shard.
func (t *tx) workspace() *Workspace {
	if t.writer == nil {
		return nil
	}
	return t.writer.workspace
}

// noteUse records that the running member reads or writes a key.
func (w *Workspace) noteUse(database uint8, key []byte) {
	if id := (UsedKey{database, string(key)}); !w.run.used[id] && !command.IsStaging(key) {
		w.run.used[id], w.run.keys = true, append(w.run.keys, id)
	}
}

// knows reports whether the open group has read or written a key.
func (w *Workspace) knows(database uint8, key []byte) bool {
	if w.group.byKey[UsedKey{database, string(key)}] != nil {
		return true
	}
	_, written := w.evaluator.draft.find(layout.AppendRecordKey(nil, database, key))
	return written
}

// noteHidden records that a stored record has counted as absent.
func (w *Workspace) noteHidden(database uint8, key []byte) {
	if r := w.group.byKey[UsedKey{database, string(key)}]; r != nil {
		r.hidden = true
	}
}

// noteFieldTime records that a command depends on whether a field of a hash, which expires at a time, has expired.
func (w *Workspace) noteFieldTime(of layout.ValueID, at int64, expired bool) {
	owner := w.cache.owners[of]
	if owner == nil { // the group has created the hash
		return
	}
	switch r := w.group.byKey[owner.id]; {
	case r == nil:
	case expired:
		r.from = max(r.from, at)
	default:
		r.until = min(cmp.Or(r.until, at), at)
	}
}

// DatabaseZero implements [command.Tx].
func (t *tx) DatabaseZero() uint8 {
	if w := t.workspace(); w != nil {
		return w.limits.DatabaseZero
	}
	return 0
}

// WrittenKeys implements [command.Tx].
func (t *tx) WrittenKeys(visit func(key []byte, existed bool, now command.KeyInfo)) {
	if t.workspace() == nil {
		return
	}
	d := &t.writer.draft
	for i := range d.list {
		engineKey := d.list[i].Key
		if !layout.IsRecordKey(engineKey) || layout.DatabaseOf(engineKey) != t.database {
			continue
		}
		key := bytes.Clone(layout.ClientKey(engineKey))
		if last, _ := d.find(engineKey); last != i || command.IsStaging(key) {
			continue
		}
		t.last = found{}
		t.readStored(layout.SlotOf(engineKey), key, engineKey)
		existed := t.last.present
		t.last = found{}
		visit(key, existed, t.Find(key))
	}
}
