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
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
)

// master is a server of the source that takes writes: the only one, or one of a Redis Cluster.
type master struct {
	remote.Server
	info    remote.Info
	changes follower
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

// findMasters connects to a source and, if it is a cluster, to all of its masters.
func findMasters(ctx context.Context, source *remote.Server) (*masters, error) {
	s, err := source.Resolve(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := s.Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	info, err := conn.ReadInfo(ctx)
	if err != nil {
		return nil, err
	}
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

// onlyGrew reports whether a cluster still has all the masters of a state.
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

// assign records which master has which slots. It returns errMoved for a master that is unknown, or has none any more.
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

// of returns the master that should have a key.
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

// refresh asks any master who has which slots.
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

// confirm asks every master of a cluster who has which slots: one that was replaced is the last to know.
func (m *masters) confirm(ctx context.Context) error {
	for _, one := range m.all {
		if err := m.refreshFrom(ctx, one); err != nil {
			return err
		}
	}
	return nil
}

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
