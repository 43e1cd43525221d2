package keycopy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// master is a server of the source that accepts writes: the only one, or one of a Redis Cluster.
type master struct {
	remote.Server
	info    remote.Info
	changes changeSource
}

// masters are all servers of a source.
type masters struct {
	all []*master
	// slots has the master of each slot; nil if there is only one.
	slots atomic.Pointer[[katakv.SlotCount]*master]
}

// errMoved says that other servers than before are masters of the source.
var errMoved = remote.Permanentf("the masters of the source have changed")

// replicaError says that a server that was named as a master is a replica.
type replicaError struct{ addr, master string }

func (e *replicaError) Error() string { return e.addr + " is a replica: name its master, " + e.master }

// Masters returns the masters of a source.
func Masters(ctx context.Context, source *remote.Server) (servers []remote.Server, err error) {
	found, err := findMasters(ctx, source)
	if err != nil {
		return nil, err
	}
	for _, m := range found.all {
		servers = append(servers, m.Server)
	}
	return servers, nil
}

// findMasters connects to a source and returns its masters with their INFO. For a Redis Cluster these are all owners of
// slots, sorted by address, together with the slot map. Any other source is a single master. A standalone replica gives
// a [replicaError], which names its master.
func findMasters(ctx context.Context, source *remote.Server) (*masters, error) {
	s, err := source.Resolve(ctx)
	if err != nil {
		return nil, err
	}
	conn, info, err := s.DialWithInfo(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	if info["cluster_enabled"] != "1" {
		if info["role"] == "slave" && s.Nodes == nil {
			return nil, &replicaError{s.Addr, net.JoinHostPort(info["master_host"], info["master_port"])}
		}
		return &masters{all: []*master{{Server: s, info: info}}}, nil
	}
	ranges, err := conn.ClusterSlots(ctx)
	if err != nil {
		return nil, fmt.Errorf("ask for the masters of the source: %w", err)
	}
	found := &masters{}
	for _, r := range ranges {
		if found.at(r.Leader) != nil {
			continue
		}
		m := &master{Server: s}
		m.Addr = r.Leader
		if m.info, err = m.ReadInfo(ctx); err != nil {
			return nil, err
		}
		found.all = append(found.all, m)
	}
	if len(found.all) == 0 {
		return nil, remote.Permanentf("%s is a node of a Redis Cluster without slots", s.Addr)
	}
	slices.SortFunc(found.all, func(a, b *master) int { return strings.Compare(a.Addr, b.Addr) })
	return found, found.assign(ranges)
}

// standalone reports whether the source is a single Redis master.
func (m *masters) standalone() bool { return m.slots.Load() == nil && m.all[0].Nodes == nil }

// onlyGrew reports whether a Redis Cluster has all the masters of a saved state and at least one more, as after adding
// a shard. A master at an unknown address is then no sign of a replaced source.
func (m *masters) onlyGrew(state *State) bool {
	for addr := range state.Processes {
		if m.at(addr) == nil {
			return false
		}
	}
	return len(m.all) > len(state.Processes)
}

// at returns the master with an address, or nil.
func (m *masters) at(addr string) *master {
	for _, one := range m.all {
		if one.Addr == addr {
			return one
		}
	}
	return nil
}

// assign replaces the slot map of a Redis Cluster by ranges from CLUSTER SLOTS. It returns errMoved if they name an
// unknown master, or leave a known one without slots. The run must then restart, because it has one replication stream
// for each master.
func (m *masters) assign(ranges []client.SlotRange) error {
	var slots [katakv.SlotCount]*master
	with := map[*master]bool{}
	for _, r := range ranges {
		one := m.at(r.Leader)
		if one == nil {
			return errMoved
		}
		with[one] = true
		for s := r.First; s <= r.Last; s++ {
			slots[s] = one
		}
	}
	if len(with) != len(m.all) {
		return errMoved
	}
	m.slots.Store(&slots)
	return nil
}

// of returns the master that owns a key's slot according to the last slot map, or the only master.
func (m *masters) of(key string) *master {
	slots := m.slots.Load()
	if slots == nil {
		return m.all[0]
	}
	if one := slots[slot.Of([]byte(key))]; one != nil {
		return one
	}
	return m.all[0] // which redirects, or says that nobody has the slot
}

// refresh updates the slot map of a Redis Cluster from the first master that answers. It returns errMoved if the set of
// masters has changed, and does nothing for other sources.
func (m *masters) refresh(ctx context.Context) error {
	if m.slots.Load() == nil {
		return nil
	}
	var failures error
	for _, one := range m.all {
		err := m.refreshFrom(ctx, one)
		if err == nil || errors.Is(err, errMoved) {
			return err
		}
		failures = errors.Join(failures, err)
	}
	return failures
}

// confirm checks for a cutover that every master of a Redis Cluster reports the known set of masters. One answer is not
// enough: a master that was replaced is the last to learn of it.
func (m *masters) confirm(ctx context.Context) error {
	for _, one := range m.all {
		if err := m.refreshFrom(ctx, one); err != nil {
			return err
		}
	}
	return nil
}

// refreshFrom updates the slot map from one master's CLUSTER SLOTS. If the set of masters has changed, it returns
// errMoved with that master's address, where the restarted run looks for the new masters.
func (m *masters) refreshFrom(ctx context.Context, one *master) error {
	conn, err := one.Dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ranges, err := conn.ClusterSlots(ctx)
	if err != nil {
		return err
	}
	if err := m.assign(ranges); err != nil {
		return &movedError{seenBy: one.Addr}
	}
	return nil
}

// checkMaster returns errMoved if a server that was a master has become a replica, as after a failover.
func checkMaster(i remote.Info) error {
	if i["role"] == "slave" {
		return errMoved
	}
	return nil
}
