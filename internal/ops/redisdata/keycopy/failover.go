package keycopy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// maxRemembered bounds the replicas that an import remembers. A master has a few; their addresses may change.
const maxRemembered = 64

// movedError is errMoved with the address of a server that knows the new masters.
type movedError struct{ seenBy string }

func (e *movedError) Error() string { return errMoved.Error() }
func (e *movedError) Unwrap() error { return errMoved }

func movedTo(addr string) error { return &movedError{addr} }

// replicaSet is what an import knows of the servers that may take over from a master that is not part of a cluster.
type replicaSet struct {
	mu       sync.Mutex
	master   remote.Info // the master's latest INFO, which lists the attached replicas
	remember []string    // every replica that was seen, oldest first; a promoted one is listed nowhere else
}

// observe records the master's INFO.
func (s *replicaSet) observe(master remote.Info) {
	s.add(master.Replicas()...)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.master = master
}

// add remembers the addresses of replicas, and forgets the oldest ones beyond maxRemembered.
func (s *replicaSet) add(addrs ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, addr := range addrs {
		if !slices.Contains(s.remember, addr) {
			s.remember = append(s.remember, addr)
		}
	}
	s.remember = s.remember[max(len(s.remember)-maxRemembered, 0):]
}

func (s *replicaSet) snapshot() (master remote.Info, remembered []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.master, slices.Clone(s.remember)
}

// locateMasters finds the current masters of a source. An import that has already begun must survive failovers, so it
// tries several addresses: the hints, the masters of the saved state, and last the address that the user gave. If one
// of them has become a replica, its master is tried next. If all fail, it returns the first error.
func locateMasters(ctx context.Context, source *remote.Server, state *State, hints []string) (*masters, error) {
	if source.Nodes != nil || source.Sentinels != nil || !state.begun() {
		return findMasters(ctx, source)
	}
	addrs := append(slices.Concat(hints, slices.Sorted(maps.Keys(state.Processes))), source.Addr)
	var failure error
	for i := 0; i < len(addrs); i++ {
		if slices.Contains(addrs[:i], addrs[i]) {
			continue
		}
		server := source.At(addrs[i])
		found, err := findMasters(ctx, &server)
		if err == nil {
			return found, nil
		}
		if demoted, ok := errors.AsType[*replicaError](err); ok {
			addrs = slices.Insert(addrs, i+1, demoted.master)
		}
		if failure == nil {
			failure = err
		}
	}
	return nil, failure
}

// watchFailover is one periodic check of a standalone Redis master. It returns errMoved, which restarts the import,
// once another server has taken over. While the master is healthy it records the master's replicas, which are the
// candidates after a failure.
func (r *run) watchFailover(ctx context.Context, m *master) error {
	now := m.Inspect(ctx, []string{m.Addr})[0]
	r.mu.Lock()
	healthy := now.Err == nil && now.Info["run_id"] == r.mu.processes[m.Addr]
	r.mu.Unlock()
	if healthy {
		if err := checkMaster(now.Info); err != nil {
			return err
		}
		r.replicas.observe(now.Info)
	}
	// Sentinels can replace a master that still answers and has not learned of its demotion.
	if !healthy || r.config.Source.Sentinels != nil {
		if next := r.successor(ctx, m); next != "" {
			return movedTo(next)
		}
	}
	return nil
}

// successor returns the address of the server that has taken over from a standalone master, or "". The sentinels
// decide, if the source is named by them. Otherwise the successor is a promoted replica that was attached when the
// master last answered. A replica that was detached earlier may be a copy for another purpose.
func (r *run) successor(ctx context.Context, m *master) string {
	if sentinels := r.config.Source.Sentinels; sentinels != nil {
		if view, err := m.AskSentinels(ctx, sentinels); err == nil && view.Master != m.Addr {
			return view.Master
		}
		return ""
	}
	last, _ := r.replicas.snapshot()
	for _, p := range m.Inspect(ctx, last.Replicas()) {
		if p.Info.PromotedFrom(last) {
			return p.Addr
		}
	}
	return ""
}

// checkRoles confirms, before and after a cutover blocks writes, that the servers being replicated are still the
// source's masters. It returns errMoved if they are not. A server's own INFO is not enough: a replaced master reports
// that role until seconds after a failover.
func (r *run) checkRoles(ctx context.Context) error {
	if r.config.Source.Nodes != nil {
		return r.retry(ctx, func() error { return r.checkPrimary(ctx) })
	}
	return r.retry(ctx, func() error {
		if r.masters.standalone() {
			return r.checkRole(ctx, r.masters.all[0])
		}
		return r.masters.confirm(ctx)
	})
}

// checkRole is one attempt of checkRoles for a standalone Redis master. It consults the sentinels, and inspects every
// known replica for a promotion. A promotion under Sentinel gives a retryable error, since the failover will complete.
// A manually promoted replica that has accepted writes gives a permanent error: a cutover would lose those writes.
func (r *run) checkRole(ctx context.Context, m *master) error {
	info, err := m.ReadInfo(ctx)
	if err != nil {
		return err
	}
	r.replicas.observe(info)
	monitored, err := r.consultSentinels(ctx, m, info)
	if err != nil {
		return err
	}
	_, remembered := r.replicas.snapshot()
	for _, p := range m.Inspect(ctx, remembered) {
		switch {
		case !p.Info.PromotedFrom(info):
		case monitored:
			return fmt.Errorf("replica %s was promoted: waiting for the sentinels to complete the failover", p.Addr)
		case p.Info.WroteSincePromotion():
			return remote.Permanentf("both %s and its former replica %s are masters, and the latter has accepted "+
				"writes: make one a replica of the other, or import from the right one with --restart --overwrite",
				m.Addr, p.Addr)
		}
	}
	return nil
}

// consultSentinels checks before or after a cutover that the sentinels, if any monitor the source, still name m as the
// master. info is m's INFO. It returns errMoved if they name a successor, and a retryable error during a failover or if
// their master cannot be identified. Servers are matched by run_id and replication history, because sentinels may know
// m by another address.
func (r *run) consultSentinels(ctx context.Context, m *master, info remote.Info) (monitored bool, err error) {
	view, err := r.sentinelView(ctx, m)
	if err != nil || view.Master == "" {
		return false, err
	}
	r.replicas.add(view.Replicas...)
	if view.FailingOver {
		return true, errors.New("waiting for the sentinels to complete a failover")
	}
	if view.Master == m.Addr {
		return true, nil
	}
	switch named := m.Inspect(ctx, []string{view.Master})[0]; {
	case named.Info["run_id"] == info["run_id"]: // another name of the same server
	case named.Info.Related(info), r.config.Source.Sentinels != nil:
		return true, movedTo(view.Master)
	case len(info.Replicas()) == 0: // with replicas, m was not replaced, and only has another address there
		return true, fmt.Errorf("the sentinels name %s as the master, which cannot be identified as %s: "+
			"import from that address", view.Master, m.Addr)
	}
	return true, nil
}

// sentinelView returns what the sentinels of a master report; the view names no master if there are none. If the user
// named no sentinels, they are discovered from their announcements on the master. That takes seconds, so sentinels that
// answer queries are remembered for the next call.
func (r *run) sentinelView(ctx context.Context, m *master) (remote.SentinelView, error) {
	if named := r.config.Source.Sentinels; named != nil {
		return m.AskSentinels(ctx, named)
	}
	if r.discovered != nil {
		if view, err := m.AskSentinels(ctx, r.discovered); err == nil {
			return view, nil
		}
	}
	found, view, err := m.DiscoverSentinels(ctx)
	if found == nil {
		return view, err
	}
	// The query fails if the sentinels need a password. Then their announcements must suffice.
	if asked, err := m.AskSentinels(ctx, found); err == nil {
		r.discovered = found
		view.Merge(asked)
	}
	return view, nil
}
