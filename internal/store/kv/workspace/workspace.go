package workspace

import (
	"cmp"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Workspace executes commands whose keys are in several shards. It runs a [kv.Sandbox] over the records and subkeys
// that the commands touch, which it reads from local replicas or has the caller fetch from the leaders. Nothing that it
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
	limits  kv.SandboxLimits
	seed    uint64
	sandbox *kv.Sandbox
	cache   keyCache
	group   group
	run     memberRun
	needs   needs
	// sealed has the key of each write of the sealed group; nil for a rename.
	sealed []*cachedKey
	// staged are the copies that were begun since the last call of DiscardStaged.
	staged []*stagedCopy
	// index is that of the open group's pending entry. [Workspace.remoteIndex] is the last stand-in index given to a
	// value that a shard has created, and whose real creation revision is not known.
	index, remoteIndex katakv.Index
	finished           uint64 // members
}

// Source returns a snapshot of a local replica that holds a slot, however stale, or nil if there is none.
type Source func(s katakv.Slot) engine.Reader

// Member is a list of commands that take effect together, if no watched key has changed.
type Member struct {
	Commands []command.Operation
	Watched  []txn.WatchedIn
	// Encoding, if set, is for [kv.Sandbox.ReadEncoded].
	Encoding command.Encoding
}

// Result is the result of executing a member. It is valid once the group's [Outcome] is validated.
type Result struct {
	// Incomplete is set if data was missing. Nothing was kept: answer the requests, and execute the member again.
	Incomplete bool
	// Stopped is set if the member was killed or has reached a limit, and must not run again. Its Err needs no
	// validation. Reset the workspace.
	Stopped bool
	// RefusedAt is the position of the command that has caused Err.
	RefusedAt int
	// Changed is set if a watched key has another revision. [txn.Watched.AbsentSince] is passed on to the Outcome.
	Changed bool
	Replies []command.Reply
	// Err is set if the member was refused and rolled back. With [katakv.CodeNoRoom] it belongs into the next group.
	Err *katakv.Error
	// Keys are the keys that the member has used so far, without staging keys.
	Keys []kv.UsedKey
}

// group is what the finished members of the open group have read. Their writes are in the sandbox.
type group struct {
	members int
	reads   []*keyRead
	byKey   map[kv.UsedKey]*keyRead
	time    int64
	// retrying is set after an incomplete run, and retimed counts how often such a member got a later time.
	retrying bool
	retimed  int
	// localBytes is the size of the records that were read from local replicas.
	localBytes int
	guesses    guesses
}

// keyRead is a key whose state before the group matters.
type keyRead struct {
	key *cachedKey
	// expired is set if the stored record had expired, and so has counted as absent.
	expired     bool
	from, until int64
	absentSince katakv.Index
}

func (r *keyRead) present() bool { return r.key.record != nil && !r.expired }

// memberRun is the state of one call of Execute.
type memberRun struct {
	local      Source
	now        int64
	incomplete bool
	missed     bool // the running command has read a record or subkey that has to be fetched
	// idle counts the commands of an incomplete run since it has last discovered a key to fetch.
	idle    int
	maxKeys int
	keys    []kv.UsedKey
	used    map[kv.UsedKey]bool
}

const (
	// firstWorkspaceIndex lies above the index of every real entry, so the values that a workspace creates have
	// creation revisions of their own. Groups count up from it, and values that shards create for the workspace count
	// down.
	firstWorkspaceIndex katakv.Index = 1 << 42
	// maxRetryAge is for how long, in milliseconds, an incomplete member is executed again at the same time. A script
	// may derive key names from the time, and would otherwise never find what was fetched for it. It doubles
	// whenever it is exceeded.
	maxRetryAge = 250
	// A member may use one key that it does not name for each scriptBytesPerKey of a script's memory, and at least
	// minUnnamedKeys. Until the commit, a key takes about twice that.
	scriptBytesPerKey, minUnnamedKeys = 512, 1 << 17
)

var (
	errIncomplete = katakv.Errorf(katakv.CodeInternal, "the workspace lacks data")
	errManyKeys   = katakv.Errorf(katakv.CodeTooLarge, "the command uses too many keys of several shards, and "+
		"nothing was changed: give the node more memory, or use fewer keys at a time")
)

// New returns an empty workspace. seed makes the random choices of commands differ from those on others.
func New(seed uint64, limits kv.SandboxLimits) *Workspace {
	w := &Workspace{limits: limits, seed: seed, index: firstWorkspaceIndex, remoteIndex: firstWorkspaceIndex}
	w.sandbox = kv.NewSandbox(host{w}, limits)
	w.Reset()
	return w
}

// Reset forgets all keys and the open group. Call it after a commit that has failed or whose result is unknown.
func (w *Workspace) Reset() {
	w.cache.keys, w.cache.sweepAt, w.needs, w.sealed = make(map[kv.UsedKey]*cachedKey), 0, needs{}, nil
	w.beginGroup()
}

func (w *Workspace) beginGroup() {
	w.index, w.cache.bytes, w.needs.answers = w.index+1, 0, nil
	w.sandbox.Begin(w.index)
	w.group, w.cache.owners = group{byKey: make(map[kv.UsedKey]*keyRead)}, make(map[layout.ValueID]*cachedKey)
}

// Bytes returns the approximate size of the open group's changes.
func (w *Workspace) Bytes() int { return w.sandbox.Bytes() }

// Execute executes a member after the earlier ones of its group. now is in milliseconds since 1970; all members of a
// group get the time of the first. local is used only during the call, and may be nil. The slices of the member must
// not change until the group is sealed.
func (w *Workspace) Execute(m Member, now int64, local Source) Result {
	return w.execute(m, now, local, false)
}

// Explore runs commands only to request the data that they lack, and keeps nothing else.
func (w *Workspace) Explore(commands []command.Operation, now int64, local Source) {
	w.sandbox.Supervise(nil) // a kill or timeout would only end this run
	defer w.sandbox.Supervise(w.limits.Scripts)
	w.execute(Member{Commands: commands}, now, local, true)
}

// execute runs one member (a cross-shard command, script or transaction) in the sandbox, on the data that is cached or
// in local replicas. If data is missing, the run is rolled back, fetches are queued, and the result is Incomplete: the
// caller fetches and executes the member again. With discard set, the run is always rolled back, and serves only to
// find the data to fetch.
func (w *Workspace) execute(m Member, now int64, local Source, discard bool) Result {
	g := &w.group
	if g.members > 0 && g.localBytes > maxLocalBytes {
		return Result{Err: kv.NoCapacity().Err}
	}
	// A repeated run keeps its time for a while, because a script may derive key names from the time, and would
	// otherwise never find the keys that were fetched for it.
	switch {
	case g.members > 0:
	case !g.retrying:
		g.time = now
	case now-g.time > maxRetryAge<<g.retimed:
		g.time, g.retimed = now, g.retimed+1
	}
	w.run = memberRun{local: local, now: now, incomplete: discard, used: make(map[kv.UsedKey]bool)}
	w.run.maxKeys = w.maxKeys(&m)
	w.cache.runs, w.cache.bytes = w.cache.runs+1, 0
	reads := len(g.reads)
	var result Result
	// Only finished members count, so a repeated run makes the same random choices.
	refusal := w.sandbox.Run(g.time, w.seed, w.finished, func() {
		result = w.executeMember(&m)
		// A key that KEYS or SCAN has listed turned out to be absent. The run is repeated with such keys filtered out.
		if !w.needs.filtersListings && w.readAbsentListedKey() {
			w.needs.filtersListings, w.run.incomplete = true, true
		}
		if w.run.incomplete {
			w.abortRun()
		}
	})
	if refusal != nil {
		result = Result{Err: refusal, RefusedAt: len(result.Replies)}
	}
	result.Stopped = command.EndedBySupervisor(refusal) || refusal == errManyKeys && !w.run.incomplete
	if g.retrying = w.run.incomplete && !result.Stopped; g.retrying {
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

// maxKeys returns how many keys a member may use.
func (w *Workspace) maxKeys(m *Member) int {
	n := minUnnamedKeys
	if w.limits.Scripts != nil {
		n = max(n, w.limits.Scripts.Memory().HeldBytes/scriptBytesPerKey)
	}
	for i := range m.Commands {
		n += m.Commands[i].NumKeys()
	}
	return n + len(m.Watched)
}

// executeMember checks the WATCHed keys of a cross-shard command or transaction, and runs its commands in the sandbox
// unless one has changed. A write by an earlier member of the same group counts as a change. It stops at the first
// command after which the run is refused, for instance because data is missing.
func (w *Workspace) executeMember(m *Member) (result Result) {
	for _, watched := range m.Watched {
		if watched.Ordinal != 0 {
			if !w.sandbox.Require(&watched) {
				return result
			}
			continue
		}
		if w.sandbox.Revision(watched.DB, watched.Key) != watched.Revision ||
			w.sandbox.Written(watched.DB, watched.Key) || watched.HasExpired(w.sandbox.Tx()) {
			result.Changed = true
		}
	}
	if result.Changed {
		return result
	}
	for _, watched := range m.Watched {
		r := w.group.byKey[keyOf(watched.DB, watched.Key)]
		if r == nil {
			continue
		}
		r.until = firstExpiry(r.until, watched.Until)
		// Only the shard can tell whether a key that WATCH found absent has existed since. So the commit validates
		// that, from the earliest index of all members.
		if watched.AbsentSince != 0 {
			r.absentSince = min(cmp.Or(r.absentSince, watched.AbsentSince), watched.AbsentSince)
		}
	}
	if m.Encoding != command.NoEncoding {
		return Result{Replies: w.sandbox.ReadEncoded(m.Commands, m.Encoding)}
	}
	result.Replies = make([]command.Reply, 0, len(m.Commands))
	for i := range m.Commands {
		reply, ok := w.sandbox.Next(&m.Commands[i], len(m.Commands) > 1)
		if !ok {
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

// KeyUsed implements [kv.SandboxHost].
func (w host) KeyUsed(database uint8, key []byte) {
	if id := keyOf(database, key); !w.run.used[id] && !command.IsStaging(key) {
		w.run.used[id], w.run.keys = true, append(w.run.keys, id)
	}
	if len(w.run.keys) > w.run.maxKeys {
		w.sandbox.Tx().Refuse(errManyKeys)
	}
}

// HasRead implements [kv.SandboxHost].
func (w host) HasRead(database uint8, key []byte) bool {
	return w.group.byKey[keyOf(database, key)] != nil
}

// KeyExpired implements [kv.SandboxHost].
func (w host) KeyExpired(database uint8, key []byte) {
	if r := w.group.byKey[keyOf(database, key)]; r != nil {
		r.expired = true
	}
}

// FieldChecked implements [kv.SandboxHost]. It records that a command depends on whether a hash field with the expiry
// time at has expired. Fields expire without a new revision, so validating the revision is not enough. The commit must
// also happen within [from, until), in which every checked field is still expired or live as the command saw it.
func (w host) FieldChecked(of layout.ValueID, at int64, expired bool) {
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

func keyOf(database uint8, key []byte) kv.UsedKey { return kv.UsedKey{DB: database, Key: string(key)} }
