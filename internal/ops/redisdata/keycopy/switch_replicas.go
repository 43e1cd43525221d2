package keycopy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// closeReplicas blocks writes on the replicas of all source masters before a cutover, so that a later failover cannot
// produce a writable master. Replication is not affected. A replica that cannot be blocked only causes a warning, since
// it may be down for good.
func (r *run) closeReplicas(ctx context.Context) error {
	if r.config.Switch.WritersStopped || r.config.Source.Nodes != nil {
		return nil
	}
	for _, m := range r.masters.all {
		var info remote.Info
		if err := r.retry(ctx, func() (err error) { info, err = m.ReadInfo(ctx); return err }); err != nil {
			return err
		}
		_, remembered := r.replicas.snapshot()
		for _, p := range m.replicaTree(ctx, append(info.Replicas(), remembered...)) {
			if err := r.closeReplica(ctx, info, p); err != nil && ctx.Err() == nil {
				r.config.OnNote(fmt.Sprintf("replica %s could not be closed for writes, so do not promote it: %v",
					p.Addr, err))
			}
		}
	}
	return context.Cause(ctx)
}

// replicaTree returns the INFO of the servers at addrs and, since replicas can be chained, of all their replicas,
// breadth first. It visits each address once, leaves out the master, and stops descending after maxRemembered servers.
func (m *master) replicaTree(ctx context.Context, addrs []string) (peers []remote.Peer) {
	seen := map[string]bool{m.Addr: true}
	for len(addrs) > 0 && len(peers) < maxRemembered {
		addrs = slices.DeleteFunc(addrs, func(addr string) bool {
			was := seen[addr]
			seen[addr] = true
			return was
		})
		level := m.Inspect(ctx, addrs)
		peers, addrs = append(peers, level...), nil
		for _, p := range level {
			addrs = append(addrs, p.Info.Replicas()...)
		}
	}
	return peers
}

// closeReplica blocks writes on one replica for the cutover, but only if it shares the master's replication history:
// behind NAT, the address that the master reports may lead to an unrelated Redis. It skips the master itself under
// another address.
func (r *run) closeReplica(ctx context.Context, master remote.Info, p remote.Peer) error {
	switch {
	case p.Err != nil:
		return p.Err
	case p.Info["run_id"] == master["run_id"]:
		return nil
	case !p.Info.Related(master):
		return errors.New("the server at this address does not share the master's replication history")
	}
	ctx, cancel := context.WithTimeout(ctx, remote.NodeTimeout)
	defer cancel()
	return r.closeServer(ctx, r.config.Source.At(p.Addr))
}
