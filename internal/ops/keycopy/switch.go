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
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
)

const (
	// switchLag is how far the cluster may be behind when the source is closed.
	switchLag = time.Second
	// fewChanged is how many keys can be compared while nobody can write, and compareRounds how often fewer are tried
	// for.
	fewChanged    = 1000
	compareRounds = 8
	// maxClosed is how long the source stays closed if the switch does not succeed.
	maxClosed = 15 * time.Second
	// reopenTimeout is enough for a connection that was broken, and short for who waits for the source to open.
	reopenTimeout = 5 * time.Second
	reopenPause   = 100 * time.Millisecond
	// maxNamed bounds the keys that an error names. The output names more.
	maxNamed = 5
	// absentReplicas are more than any server has.
	absentReplicas = 1000000
)

// Switch says how to end an import.
type Switch struct {
	// WritersStopped says that no client writes to the source any more, so that it need not be closed.
	WritersStopped bool
	// WithoutRefused lets clients go to the cluster though it does not take some keys.
	WithoutRefused bool

	// Closed is how long nobody could write, and Reopen the commands that let the source take writes again. Both are
	// set by [Run].
	Closed time.Duration
	Reopen []Reopening
}

// Reopening is a command that lets a server take writes again.
type Reopening struct {
	Addr  string   `json:"addr"`
	Words []string `json:"words"`
	TLS   bool     `json:"tls,omitempty"`
}

// switchOver waits until the cluster has nearly everything, closes the source for writes, and ends the import once the
// cluster has all, compared.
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
	if len(r.config.Switch.Reopen) == 0 { // nothing was closed
		return err
	}
	if failure := r.reopenSource(context.WithoutCancel(ctx)); failure != nil {
		return fmt.Errorf("the cutover failed: %w", errors.Join(err, failure))
	}
	return fmt.Errorf("the cutover failed, and the source accepts writes again: %w", err)
}

// cutOver closes the source and copies its last changes. A failover at any time before its end makes it fail.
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

// checkRefused returns an error if clients would miss keys after the switch.
func (r *run) checkRefused() error {
	refused := r.progress().Refused
	if refused == 0 || r.config.Switch.WithoutRefused {
		return nil
	}
	var names []string
	for _, p := range r.problems()[:min(refused, maxNamed)] { // refused keys come first
		names = append(names, fmt.Sprintf("%.60q in database %d", p.Key, p.Database))
	}
	if refused > maxNamed {
		names = append(names, "...")
	}
	return fmt.Errorf("no cutover, because %s rejected %s: %s. Change or delete them at the source, or skip "+
		"them with --without-refused", r.config.Target.Name(), english.Count(refused, "key"), strings.Join(names, ", "))
}

// finish closes the source, brings the last changes to the cluster and compares them.
func (r *run) finish(ctx context.Context) error {
	for round := range compareRounds {
		if err := r.closeSource(ctx); err != nil { // again, since a restart would have opened it
			return err
		}
		if round == 0 && !r.config.Switch.WritersStopped {
			r.config.OnNote("the source is closed for writes")
		}
		r.closed.Store(true)
		if err := r.waitForJobs(ctx); err != nil { // a database may have been emptied last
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

// waitForJobs waits until no pass over all keys is left.
func (r *run) waitForJobs(ctx context.Context) error {
	for r.progress().Phase != PhaseFollowing {
		if r.queue.dirtyHalfFull() {
			if _, _, err := r.recheckDirty(ctx); err != nil {
				return err
			}
			for range 2 { // as checkChanged does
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

// checkChanged compares the keys that have changed since the last call, or since the passes began. It returns their
// number, and whether all of them are known.
func (r *run) checkChanged(ctx context.Context) (checked int, complete bool, err error) {
	if checked, complete, err = r.recheckDirty(ctx); err != nil {
		return 0, false, err
	}
	if err := r.settle(ctx); err != nil { // everything is compared
		return 0, false, err
	}
	return checked, complete, r.settle(ctx) // what differed is judged
}

// recheckDirty has the keys compared that have changed since the last call, and starts a new set of dirty keys. If the
// previous set has overflowed, all keys are compared.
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

// checkOpen returns an error if a switch has closed the source, unless this run is to switch as well. Clients may write
// to the cluster since then, and the source's old values must not replace theirs.
func (r *run) checkOpen(ctx context.Context) error {
	if r.config.Switch != nil || r.config.Source.Nodes != nil {
		return nil
	}
	for _, m := range r.masters.all {
		if closed, err := m.isClosed(ctx); err == nil && closed { // some masters do not tell
			return remote.Permanentf("%s was closed for writes by a cutover, so this import could overwrite newer "+
				"data in the cluster. If clients still use the source, run CONFIG SET min-slaves-to-write 0 on it "+
				"and its replicas, and start the import again", m.Addr)
		}
	}
	return nil
}

// isClosed reports whether a switch has closed a master.
func (m *master) isClosed(ctx context.Context) (bool, error) {
	reply, err := m.Do(ctx, "CONFIG", "GET", "min-slaves-to-write")
	return len(reply.Elems) == 2 && reply.Elems[1].Text() == strconv.Itoa(absentReplicas), err
}

// stillClosed reports whether no master takes writes since closeSource. One that was started again does.
func (r *run) stillClosed(ctx context.Context) (closed bool, err error) {
	if r.config.Switch.WritersStopped || r.config.Source.Nodes != nil {
		return true, nil
	}
	for _, m := range r.masters.all {
		err := r.insist(ctx, func() (err error) { closed, err = m.isClosed(ctx); return err })
		if !closed || err != nil {
			return false, err
		}
	}
	return true, nil
}

// closeSource makes all masters refuse writes, unless their writers have stopped. After an error some may do so:
// reopenSource takes that back.
func (r *run) closeSource(ctx context.Context) error {
	if r.config.Switch.WritersStopped {
		return nil
	}
	if f, ok := r.masters.all[0].changes.(*feed); ok {
		return r.insist(ctx, func() error { return f.setReadOnly(ctx, true) })
	}
	for _, m := range r.masters.all {
		if err := r.insist(ctx, func() error { return r.closeServer(ctx, m.Server) }); err != nil {
			return err
		}
	}
	return nil
}

// closeServer makes a server refuse writes, also those that it holds back at the moment, by asking for more replicas
// than it has.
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
		{"min-slaves-max-lag", 10, func(now string) bool { return now != "0" }}, // 0 would switch the other one off
		{"min-slaves-to-write", absentReplicas, func(string) bool { return false }},
	}
	for _, w := range wanted { // the old names work in all versions
		reply, err := conn.Do(ctx, "CONFIG", "GET", w.setting)
		if err != nil || len(reply.Elems) < 2 {
			return cannotClose(err)
		}
		now := reply.Elems[1].Text()
		if now == strconv.Itoa(absentReplicas) { // an earlier switch was killed
			now = "0"
		}
		if w.keep(now) {
			continue
		}
		s := r.config.Switch
		before := s.Reopen
		// The command may take effect though its answer is lost. When this is tried again, now is another value.
		if !slices.ContainsFunc(before, func(o Reopening) bool { return o.Addr == m.Addr && o.Words[2] == w.setting }) {
			s.Reopen = append(slices.Clone(before), Reopening{
				Addr: m.Addr, Words: []string{"CONFIG", "SET", w.setting, now}, TLS: m.TLS != nil,
			})
		}
		if _, err := conn.Do(ctx, "CONFIG", "SET", w.setting, w.value); err != nil {
			if remote.IsReply(err) {
				s.Reopen = before
			}
			return cannotClose(err)
		}
	}
	return nil
}

// cannotClose returns the error for a master that does not let itself be closed for writes, unless only the connection
// has failed.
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

// reopenSource takes back what closeSource did, at all masters at once. Commands that fail stay in Reopen.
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

// reopen tries a command until it succeeds or ctx ends. The server need not be a master any more.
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
