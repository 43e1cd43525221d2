package keycopy

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/searchindex"
)

const (
	// DefaultGiveUpAfter is longer than the restart of either side, with all of its data to load.
	DefaultGiveUpAfter = 10 * time.Minute
	// lagInterval is the pause between two measurements of the target's lag. Each costs the source two INFO commands.
	lagInterval = 200 * time.Millisecond
	// mastersInterval is the time between two checks of which servers are the source's masters.
	mastersInterval = 2 * time.Second
	// maxDescribed bounds the keys that are named because they were refused or differed. All are counted.
	maxDescribed = 100
	// maxRefused is how many keys the target may reject before the run ends: such a copy would not be worth much.
	maxRefused = 100000
)

// run is an import or export in progress.
type run struct {
	config     Config
	queue      *queue
	masters    *masters
	replicas   replicaSet
	discovered *remote.Sentinels   // those of a master that was named by its address; belongs to switchOver
	indexes    []searchindex.Index // as last read from the source; belongs to copyIndexes
	reader     dump.Reader
	closed     atomic.Bool // the cutover has blocked writes to the source, or its writers have stopped
	// lacksModuleEvents is set if a master's keyspace notifications do not cover documents.
	lacksModuleEvents atomic.Bool
	huge              hugeSemaphore
	moreJobs          chan struct{}     // has an element when a job may have come
	settling          sync.Mutex        // is held by settle, and taken before mu
	savedAt           time.Time         // when the state was last saved; guarded by settling
	targets           map[string]string // see State.Targets; guarded by settling

	mu struct {
		sync.Mutex
		progress    Progress
		scans       scanTracker
		suspects    map[Key]suspect
		losses      map[string]bool
		refused     map[Key]string // why the target rejects each
		differed    []KeyProblem   // at most maxDescribed
		jobs        []job
		processes   map[string]string // by master: its run_id, which cursors of jobs belong to
		lastSuccess time.Time
		settledAt   time.Time // the target has all that the source had at this time
	}
}

// changeSource receives the changes of one source master, and adds them to the queue.
type changeSource interface {
	// follow runs until ctx ends, or until the run cannot continue. It calls started once changes are followed, and
	// may call it again.
	follow(ctx context.Context, started func()) error
	// catchUp returns once all changes that the source had made before the call are in the queue.
	catchUp(ctx context.Context) error
	// reach waits until the changes up to an offset are in the queue. It returns false if they will not come.
	reach(ctx context.Context, offset int64) (bool, error)
	// position returns from where another import can follow the changes that are not in the queue yet.
	position() Position
	// finished reports that the target has all changes up to a position.
	finished(at Position)
}

// Run copies all keys of the source to the target, compares them, and then replicates the source's changes until ctx
// ends, or until the cutover that config.Switch requests. It restarts by itself when the source's masters change. It
// returns nil only after a cutover, or with MethodNone. After [ErrSourceChanged] it saves a state from which no later
// run continues.
func Run(ctx context.Context, config Config) (Progress, error) {
	if config.State.Stopped != "" {
		return Progress{}, &changedError{config.State.Stopped}
	}
	config.GiveUpAfter = cmp.Or(config.GiveUpAfter, DefaultGiveUpAfter)
	config.Method = cmp.Or(config.Method, MethodReplica)
	save := config.Save
	config.Save = func(s State) error {
		config.State = s // a restart with new masters continues from the latest saved state
		return save(s)
	}
	r, err := newRun(ctx, config)
	if err == nil && !config.State.begun() { // so that an import that is killed now can resume
		err = r.config.Save(r.state())
	}
	for err == nil {
		var progress Progress
		progress, err = r.run(ctx)
		if changed, ok := errors.AsType[*changedError](err); ok {
			config.State.Stopped = changed.reason
			return progress, errors.Join(err, save(config.State))
		}
		if !errors.Is(err, errMoved) {
			return progress, err
		}
		config.OnNote(err.Error() + ": the import restarts with the new masters")
		r, err = r.restart(ctx, config, err)
	}
	return Progress{}, err
}

// restart returns a new run after the source's masters have changed, as in a failover, and retries until it finds them.
// why is the error that ended r. The old masters, and the server that reported the change, serve as hints for finding
// the new ones.
func (r *run) restart(ctx context.Context, config Config, why error) (next *run, err error) {
	var hints []string
	if moved, ok := errors.AsType[*movedError](why); ok {
		hints = append(hints, moved.seenBy)
	}
	for _, m := range r.masters.all {
		hints = append(hints, m.Addr)
	}
	if r.masters.standalone() {
		r.replicas.add(r.masters.all[0].Addr) // it becomes a replica, whose writes the cutover must block too
	}
	_, config.State.Replicas = r.replicas.snapshot()
	// An interrupted cutover starts over, so the duration for which it has blocked writes is reset.
	if config.Switch != nil {
		config.Switch.Closed = 0
	}
	err = r.retry(ctx, func() error {
		config.OnProgress(r.report())
		next, err = newRun(ctx, config, hints...)
		return err
	})
	return next, err
}

// run starts all components of an import, each in a goroutine, and waits for their end: the change sources, the
// workers, then the jobs that scan all keys, and the cutover. The first error ends them all; errDone means success.
func (r *run) run(ctx context.Context) (Progress, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var group sync.WaitGroup
	start := func(work func(context.Context) error) {
		group.Go(func() {
			if err := work(ctx); err != nil {
				cancel(err)
			}
		})
	}
	following := make(chan struct{}, len(r.masters.all))
	for _, m := range r.masters.all {
		started := sync.OnceFunc(func() { following <- struct{}{} })
		start(func(ctx context.Context) error { return m.changes.follow(ctx, started) })
	}
	for _, l := range r.queue.lanes {
		start((&worker{run: r, lane: l}).work)
	}
	start(func(ctx context.Context) error { return r.reportProgress(ctx, r.report) })
	start(r.watchMasters)
	start(func(ctx context.Context) error {
		for range r.masters.all {
			select {
			case <-following: // scans must start after replication, or a change in between would be lost
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		start(r.reportLag)
		start(r.runJobs)
		r.copyFunctions(ctx)
		if _, err := r.copyIndexes(ctx); err != nil {
			return err
		}
		switch {
		case r.config.Switch != nil:
			return r.switchOver(ctx)
		case r.config.Method == MethodNone:
			return r.endAfterJobs(ctx)
		}
		return nil
	})
	<-ctx.Done()
	group.Wait()
	progress := r.report()
	progress.Problems = r.problems()
	if err := context.Cause(ctx); !errors.Is(err, errDone) {
		return progress, err
	}
	return progress, nil
}

// errDone ends a run that has succeeded.
var errDone = errors.New("done")

// endAfterJobs ends a one-time copy (MethodNone): it waits until all scans and their queued keys are finished, and
// returns errDone, which stops the run successfully.
func (r *run) endAfterJobs(ctx context.Context) error {
	if err := r.waitForJobs(ctx); err != nil {
		return err
	}
	if err := r.settle(ctx); err != nil { // judges the last differences
		return err
	}
	return errDone
}

// newRun connects to the source's masters, checks both sides, and creates a change source for each master. It also
// decides which scans of all keys are needed. It resumes the saved jobs only if every master is the same process as
// before and has a saved replication position. Otherwise changes may have been missed, and everything is copied and
// compared. A first copy into empty databases skips the scan that deletes keys.
func newRun(ctx context.Context, config Config, hints ...string) (*run, error) {
	found, err := locateMasters(ctx, &config.Source, &config.State, hints)
	if err != nil {
		return nil, err
	}
	r := &run{
		config: config, queue: newQueue(Workers), masters: found,
		reader:   dump.Reader{Exact: config.Target.ExactExpiry()},
		moreJobs: make(chan struct{}, 1), huge: make(hugeSemaphore, hugeAtOnce),
	}
	// The CDC feed has transactions. Keys then go to workers by slot or database, so that one worker writes each.
	r.queue.byScope = config.Method == MethodFeed
	r.queue.rotateDirty() // starts the tracking of dirty keys
	r.mu.suspects, r.mu.refused = map[Key]suspect{}, map[Key]string{}
	r.mu.lastSuccess, r.mu.settledAt = clock.Wall(), clock.Wall()
	if !config.State.Until.IsZero() {
		r.mu.settledAt = config.State.Until
	}
	r.mu.processes = map[string]string{}
	same := config.State.begun()
	for _, m := range found.all {
		r.reader.Exact = r.reader.Exact && m.info.AtLeast(7, 0)
		r.mu.processes[m.Addr] = m.info["run_id"]
		r.setSizes(m, m.info)
		from := config.State.Positions[m.Addr]
		same = same && config.State.Processes[m.Addr] == m.info["run_id"] &&
			config.Method != MethodEvents && from.History != "" // else changes since then were missed
		switch config.Method {
		case MethodFeed:
			m.changes = newFeed(r, m, from)
		case MethodEvents:
			m.changes = newEvents(r, m)
		case MethodNone:
			m.changes = noChanges{}
		default:
			m.changes = newReplica(r, m, from)
		}
	}
	r.guardConnections()
	if found.standalone() {
		r.replicas.add(config.State.Replicas...)
		r.replicas.observe(found.all[0].info)
	}
	if err := r.checkOpen(ctx); err != nil {
		return nil, err
	}
	empty, err := r.checkDatabases(ctx)
	if err != nil {
		return nil, err
	}
	switch {
	case empty:
		r.mu.jobs = append(r.jobsOf(taskCopy), r.compareJobs()...)
	case !same || len(config.State.Processes) != len(found.all):
		r.mu.jobs = r.wholeJobs()
	default:
		r.mu.jobs = config.State.Jobs
		r.targets = config.State.Targets
	}
	return r, r.checkTarget(ctx)
}

// watchMasters checks the source every mastersInterval. It ends the run with errMoved when the masters have changed,
// and with a permanent error when another import's cutover has blocked writes on them. It also keeps the slot map of a
// Redis Cluster current.
func (r *run) watchMasters(ctx context.Context) error {
	for {
		if err := clock.Sleep(ctx, mastersInterval); err != nil {
			return err
		}
		if r.masters.standalone() {
			if err := r.watchFailover(ctx, r.masters.all[0]); err != nil {
				return err
			}
		}
		limited, cancel := context.WithTimeout(ctx, remote.NodeTimeout) // a hung master must not hide its failover
		err := r.checkOpen(limited)
		cancel()
		if err != nil {
			return err
		}
		if err := r.masters.refresh(ctx); errors.Is(err, errMoved) {
			return err
		}
	}
}

// noChanges is the [changeSource] of a one-time copy: it reports no changes.
type noChanges struct{}

func (noChanges) follow(_ context.Context, started func()) error {
	started()
	return nil
}

func (noChanges) catchUp(context.Context) error { return nil }
func (noChanges) position() Position            { return Position{} }
func (noChanges) finished(Position)             {}

func (noChanges) reach(context.Context, int64) (bool, error) { return false, nil }

// checkDatabases rejects a source that has keys in a database number that KataKV lacks. For a new import it also
// requires empty target databases, since keys that the source lacks would be deleted, unless Overwrite is set and
// confirmed. It reports whether a new import begins with an empty target.
func (r *run) checkDatabases(ctx context.Context) (empty bool, err error) {
	for _, m := range r.masters.all {
		for _, d := range m.info.Databases() {
			if r.config.Database == remote.AllDatabases && r.config.Source.Includes(d.Number) &&
				d.Number > remote.LastDatabase {
				return false, remote.Permanentf("database %d of the source has keys, and a cluster has only 0 to %d: "+
					"import one at a time, as redis://HOST:PORT/%d with --database",
					d.Number, remote.LastDatabase, d.Number)
			}
		}
	}
	if r.config.State.begun() {
		return false, nil
	}
	for _, n := range r.config.Source.Databases() {
		switch err := checkUnused(ctx, r.config.Target, r.databaseFor(n)); {
		case errors.Is(err, ErrInUse) && r.config.Overwrite:
			return false, r.confirmOverwrite(ctx)
		case err != nil:
			return false, err
		}
	}
	return true, nil
}

// ErrInUse says that the target has keys already, which would be deleted.
var ErrInUse = errors.New("keys that the source lacks would be deleted")

// databaseFor returns the target's database for one of the source's.
func (r *run) databaseFor(source int) int {
	if r.config.Database != remote.AllDatabases {
		return r.config.Database
	}
	return source
}
