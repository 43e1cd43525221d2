package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// closeReplicas makes the replicas of all masters refuse writes after a later promotion; replication is not affected.
// A replica that cannot be closed is named in a note, since it may be down for good.
func (r *run) closeReplicas(ctx context.Context) error {
	if r.config.Switch.WritersStopped || r.config.Source.Nodes != nil {
		return nil
	}
	for _, m := range r.masters.all {
		var info serverInfo
		if err := r.insist(ctx, func() (err error) { info, err = m.readInfo(ctx); return err }); err != nil {
			return err
		}
		_, remembered := r.replicas.snapshot()
		for _, p := range m.replicaTree(ctx, append(info.replicas(), remembered...)) {
			if err := r.closeReplica(ctx, info, p); err != nil && ctx.Err() == nil {
				r.config.OnNote(fmt.Sprintf("replica %s could not be closed for writes, so do not promote it: %v",
					p.addr, err))
			}
		}
	}
	return context.Cause(ctx)
}

// replicaTree inspects servers and, since replicas can be chained, all their replicas. It leaves out the master.
func (m *master) replicaTree(ctx context.Context, addrs []string) (peers []peer) {
	seen := map[string]bool{m.Addr: true}
	for len(addrs) > 0 && len(peers) < maxRemembered {
		addrs = slices.DeleteFunc(addrs, func(addr string) bool {
			was := seen[addr]
			seen[addr] = true
			return was
		})
		level := m.inspect(ctx, addrs)
		peers, addrs = append(peers, level...), nil
		for _, p := range level {
			addrs = append(addrs, p.info.replicas()...)
		}
	}
	return peers
}

// closeReplica closes a server only if it has the master's data: behind NAT, the address that the master reports may
// lead to an unrelated Redis.
func (r *run) closeReplica(ctx context.Context, master serverInfo, p peer) error {
	switch {
	case p.err != nil:
		return p.err
	case p.info["run_id"] == master["run_id"]:
		return nil
	case !p.info.related(master):
		return errors.New("the server at this address does not share the master's replication history")
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	return r.closeServer(ctx, r.config.Source.at(p.addr))
}
