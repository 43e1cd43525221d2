package keycopy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

const (
	// switchLag is the highest lag at which the cutover blocks writes on the source.
	switchLag = time.Second
	// fewChanged is how many changed keys can be compared while writes are blocked. compareRounds bounds the rounds of
	// comparisons before writes are blocked, and again afterwards.
	fewChanged    = 1000
	compareRounds = 8
	// maxClosed is how long writes on the source stay blocked if the cutover does not succeed.
	maxClosed = 15 * time.Second
	// reopenTimeout bounds the unblocking of writes after a failed cutover. It allows for a reconnect.
	reopenTimeout = 5 * time.Second
	reopenPause   = 100 * time.Millisecond
	// maxNamed bounds the keys that an error names. The output names more.
	maxNamed = 5
	// absentReplicas is more replicas than any server has. As min-slaves-to-write it blocks all writes.
	absentReplicas = 1000000
)

// Switch configures the cutover, which closes the source: it makes the source reject writes.
type Switch struct {
	// WritersStopped says that no client writes to the source any more, so that it need not be closed.
	WritersStopped bool
	// WithoutRefused allows the cutover although the target has rejected some keys.
	WithoutRefused bool

	// Closed is how long the cutover took with writes blocked, and Reopen has the commands that unblock them. Both are
	// set by [Run].
	Closed time.Duration
	Reopen []Reopening
}

// Reopening is a command that lets a server accept writes again.
type Reopening struct {
	Addr  string   `json:"addr"`
	Words []string `json:"words"`
	TLS   bool     `json:"tls,omitempty"`
}

// switchOver performs the cutover. To keep the outage short, it first compares changed keys in rounds, until few are
// left and the lag is low, or compareRounds is reached. Then cutOver blocks writes on the source and verifies the rest.
// It returns errDone on success, and unblocks the source after a failure.
func (r *run) switchOver(ctx context.Context) error {
	for round := 0; ; round++ {
		if err := r.waitForJobs(ctx); err != nil {
			return err
		}
		if err := r.awaitIndexes(ctx); err != nil {
			return err
		}
		checked, complete, err := r.checkChanged(ctx)
		if err != nil {
			return err
		}
		if !complete {
			continue
		}
		if p := r.progress(); p.Phase == PhaseFollowing && p.Lag < switchLag && checked <= fewChanged ||
			round >= compareRounds {
			break
		}
	}
	if err := r.checkRefused(); err != nil {
		return err
	}
	err := r.cutOver(ctx)
	if err == nil {
		return errDone
	}
	if len(r.config.Switch.Reopen) == 0 { // no writes were blocked
		return err
	}
	if failure := r.reopenSource(context.WithoutCancel(ctx)); failure != nil {
		return fmt.Errorf("the cutover failed: %w", errors.Join(err, failure))
	}
	return fmt.Errorf("the cutover failed, and the source accepts writes again: %w", err)
}

// cutOver is the final step of a migration: it blocks writes on the source's replicas and masters, then copies and
// verifies the last changes. It fails if writes stay blocked for maxClosed. The masters' roles are confirmed before and
// after, because a failover at any time in between would let a new master accept writes that the target never gets.
func (r *run) cutOver(ctx context.Context) error {
	r.copyFunctions(ctx)
	if err := r.checkRoles(ctx); err != nil {
		return err
	}
	if err := r.closeReplicas(ctx); err != nil {
		return err
	}
	s, began := r.config.Switch, clock.Wall()
	if !s.WritersStopped {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, maxClosed, errLate)
		defer cancel()
	}
	err := r.finish(ctx)
	if err == nil {
		err = r.checkRoles(ctx)
	}
	if trouble := r.progress().Trouble; errors.Is(err, errLate) && trouble != "" {
		return fmt.Errorf("%w: %s", err, trouble)
	}
	if err == nil {
		s.Closed = clock.Wall().Sub(began)
	}
	return err
}

var errLate = fmt.Errorf("the last changes were not copied within %v", maxClosed)

// checkRefused prevents the cutover if the target has rejected keys, which clients would miss afterwards, unless the
// user has allowed that. The error names the first few keys.
func (r *run) checkRefused() error {
	if r.config.Switch.WithoutRefused {
		return nil
	}
	r.mu.Lock()
	refused := r.refusedLocked()
	r.mu.Unlock()
	if len(refused) == 0 {
		return nil
	}
	var names []string
	for _, p := range refused[:min(len(refused), maxNamed)] {
		names = append(names, fmt.Sprintf("%.60q in database %d", p.Key, p.Database))
	}
	if len(refused) > maxNamed {
		names = append(names, "...")
	}
	return fmt.Errorf("no cutover, because %s rejected %s: %s. Change or delete them at the source, or skip "+
		"them with --without-refused", r.config.Target.Name(), english.Count(len(refused), "key"),
		strings.Join(names, ", "))
}

// finish blocks writes on the source, waits until the target has the last changes, and compares the keys that have
// changed. It repeats that, up to compareRounds times, until a round finds no difference and writes are still blocked
// at its end.
func (r *run) finish(ctx context.Context) error {
	for round := range compareRounds {
		if err := r.closeSource(ctx); err != nil { // in each round, since a restart of Redis unblocks writes
			return err
		}
		if round == 0 && !r.config.Switch.WritersStopped {
			r.config.OnNote("the source is closed for writes")
		}
		// From now on, workers also compare the large replayed keys, and repair a difference at once.
		r.closed.Store(true)
		if err := r.waitForJobs(ctx); err != nil { // one of the last writes may have flushed a database
			return err
		}
		before := r.progress().Differed
		if _, _, err := r.checkChanged(ctx); err != nil {
			return err
		}
		if p := r.progress(); p.Differed != before || p.Phase != PhaseFollowing {
			continue
		}
		if closed, err := r.stillClosed(ctx); closed || err != nil {
			return errors.Join(err, r.checkRefused())
		}
	}
	return errors.New("keys still differ after they were copied again: stop other clients that write to the target")
}

// waitForJobs waits until all scans of the keys are finished and the target has caught up. Meanwhile it compares the
// dirty (changed) keys whenever their set is half full, because an overflow would force another comparison of all keys.
func (r *run) waitForJobs(ctx context.Context) error {
	for r.progress().Phase != PhaseFollowing {
		if r.queue.dirtyHalfFull() {
			if _, _, err := r.recheckDirty(ctx); err != nil {
				return err
			}
			for range 2 { // the first waits for the comparisons, the second judges their differences
				if err := r.settle(ctx); err != nil {
					return err
				}
			}
		}
		if err := clock.Sleep(ctx, settlePause); err != nil {
			return err
		}
	}
	return r.settle(ctx)
}

// checkChanged compares the keys that have changed since the last call, or since the run began, and waits for the
// verdicts. It returns their number, and false if the dirty set had overflowed. It needs two barriers, because
// [run.settle] judges only differences that were found before its call.
func (r *run) checkChanged(ctx context.Context) (checked int, complete bool, err error) {
	if checked, complete, err = r.recheckDirty(ctx); err != nil {
		return 0, false, err
	}
	if err := r.settle(ctx); err != nil { // everything is compared
		return 0, false, err
	}
	return checked, complete, r.settle(ctx) // what differed is judged
}

// recheckDirty queues a comparison of each key that has changed since the last call, and starts a new set of dirty
// keys. It returns their number. If the previous set has overflowed, it also schedules a comparison of all keys, and
// returns false.
func (r *run) recheckDirty(ctx context.Context) (checked int, complete bool, err error) {
	r.settling.Lock()
	changed, complete := r.queue.rotateDirty()
	r.settling.Unlock()
	if !complete {
		r.config.OnNote("too many keys have changed to track: all keys are compared again")
		r.addJobs(r.compareJobs())
	}
	for key := range changed {
		if err := r.queue.add(ctx, key, taskRecheck); err != nil {
			return 0, false, err
		}
	}
	return len(changed), complete, nil
}

// checkOpen returns a permanent error if an earlier cutover has blocked writes on a Redis source, unless this run is a
// cutover itself. Clients may have written to the target since then, and the source's old values must not replace
// theirs.
func (r *run) checkOpen(ctx context.Context) error {
	if r.config.Switch != nil || r.config.Source.Nodes != nil {
		return nil
	}
	for _, m := range r.masters.all {
		if closed, err := m.isClosed(ctx); err == nil && closed { // some masters forbid CONFIG GET
			return remote.Permanentf("%s was closed for writes by a cutover, so this import could overwrite newer "+
				"data in the cluster. If clients still use the source, run CONFIG SET min-slaves-to-write 0 on it "+
				"and its replicas, and start the import again", m.Addr)
		}
	}
	return nil
}

// isClosed reports whether a cutover has blocked writes on a master.
func (m *master) isClosed(ctx context.Context) (bool, error) {
	reply, err := m.Do(ctx, "CONFIG", "GET", "min-slaves-to-write")
	return len(reply.Elems) == 2 && reply.Elems[1].Text() == strconv.Itoa(absentReplicas), err
}

// stillClosed reports whether every Redis master still rejects writes, at the end of a cutover. A restart clears the
// block, and the master may then have accepted writes that the target lacks.
func (r *run) stillClosed(ctx context.Context) (closed bool, err error) {
	if r.config.Switch.WritersStopped || r.config.Source.Nodes != nil {
		return true, nil
	}
	for _, m := range r.masters.all {
		err := r.retry(ctx, func() (err error) { closed, err = m.isClosed(ctx); return err })
		if !closed || err != nil {
			return false, err
		}
	}
	return true, nil
}

// closeSource blocks writes on the source for the cutover, unless the user has stopped all writers. A KataKV cluster is
// made read-only, and each Redis master goes through closeServer. After an error some masters may be blocked:
// reopenSource undoes that.
func (r *run) closeSource(ctx context.Context) error {
	if r.config.Switch.WritersStopped {
		return nil
	}
	if f, ok := r.masters.all[0].changes.(*feed); ok {
		return r.retry(ctx, func() error { return f.setReadOnly(ctx, true) })
	}
	for _, m := range r.masters.all {
		if err := r.retry(ctx, func() error { return r.closeServer(ctx, m.Server) }); err != nil {
			return err
		}
	}
	return nil
}

// closeServer makes a Redis reject writes for the cutover, including those that it has paused, by setting
// min-slaves-to-write to more replicas than it has. It records the commands that restore the previous settings in
// Switch.Reopen. It is safe to repeat.
func (r *run) closeServer(ctx context.Context, m remote.Server) error {
	conn, err := m.Dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	wanted := []struct {
		setting string
		value   int
		keep    func(string) bool
	}{
		{"min-slaves-max-lag", 10, func(now string) bool { return now != "0" }}, // 0 disables the next setting
		{"min-slaves-to-write", absentReplicas, func(string) bool { return false }},
	}
	for _, w := range wanted { // the old names work in all versions
		reply, err := conn.Do(ctx, "CONFIG", "GET", w.setting)
		if err != nil || len(reply.Elems) < 2 {
			return cannotClose(err)
		}
		now := reply.Elems[1].Text()
		if now == strconv.Itoa(absentReplicas) { // left by an earlier cutover that was killed: do not restore it
			now = "0"
		}
		if w.keep(now) {
			continue
		}
		s := r.config.Switch
		before := s.Reopen
		// Record the undo command first, since CONFIG SET may take effect although its reply is lost. Record it only
		// once: a retry would read the new value instead of the original one.
		if !slices.ContainsFunc(before, func(o Reopening) bool { return o.Addr == m.Addr && o.Words[2] == w.setting }) {
			s.Reopen = append(slices.Clone(before), Reopening{
				Addr: m.Addr, Words: []string{"CONFIG", "SET", w.setting, now}, TLS: m.TLS != nil,
			})
		}
		if _, err := conn.Do(ctx, "CONFIG", "SET", w.setting, w.value); err != nil {
			if remote.IsReply(err) { // rejected, so there is nothing to undo
				s.Reopen = before
			}
			return cannotClose(err)
		}
	}
	return nil
}

// cannotClose returns the error for a failed attempt to block writes on a Redis. A connection error is returned as it
// is, for a retry. An error reply, or a missing setting (err is nil), becomes a permanent error that tells the user to
// stop the writers instead.
func cannotClose(err error) error {
	if err != nil && !remote.IsReply(err) {
		return err
	}
	why := "CONFIG GET does not know min-slaves-to-write"
	if err != nil {
		why = err.Error()
	}
	return remote.Permanentf("cannot block writes on the source (%s): "+
		"stop all clients that write to it, then add --writers-stopped", why)
}

// reopenSource unblocks writes on the source after a failed cutover: it runs the undo commands in Switch.Reopen, all in
// parallel, within reopenTimeout. Commands that fail stay in Reopen, so that the user can run them.
func (r *run) reopenSource(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reopenTimeout)
	defer cancel()
	s := r.config.Switch
	failures := make([]error, len(s.Reopen))
	var group sync.WaitGroup
	for i, command := range s.Reopen {
		group.Go(func() { failures[i] = r.reopen(ctx, command) })
	}
	group.Wait()
	var left []Reopening
	for i, command := range s.Reopen {
		if failures[i] != nil {
			left = append(left, command)
		}
	}
	s.Reopen = left
	return errors.Join(failures...)
}

// reopen unblocks writes on one source server after a failed cutover, and retries until ctx ends. It bypasses the
// identity check of connections, because the server need not be a master any more.
func (r *run) reopen(ctx context.Context, command Reopening) error {
	server := r.config.Source.At(command.Addr)
	open := func() error {
		if f, ok := r.masters.all[0].changes.(*feed); ok {
			return f.setReadOnly(ctx, false)
		}
		_, err := server.Do(ctx, "CONFIG", "SET", command.Words[2], command.Words[3])
		return err
	}
	for {
		err := open()
		if err == nil {
			return nil
		}
		if clock.Sleep(ctx, reopenPause) != nil {
			return fmt.Errorf("%s may still reject writes: make it writable with %s: %w", command.Addr,
				strings.Join(command.Words, " "), err)
		}
	}
}
