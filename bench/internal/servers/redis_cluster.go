package servers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/slot"
)

const (
	// RedisPrimaries is the smallest number of primaries with which a Redis Cluster can fail over. They are the first
	// processes of its [Cluster], and their replicas follow in the same order.
	RedisPrimaries = 3

	// slotsPerPrimary is rounded up, so the last primary has a few less.
	slotsPerPrimary = (katakv.SlotCount + RedisPrimaries - 1) / RedisPrimaries

	// probeMillis is how long one attempt waits for a replica that may not be connected yet.
	probeMillis = 100
)

// PrimaryOf returns the index of the process of a Redis Cluster that serves a key.
func PrimaryOf(key []byte) int { return int(slot.Of(key)) / slotsPerPrimary }

// formRedisCluster assigns slots and replicas, and waits until each primary gets its writes synced by its replica.
func (c Cluster) formRedisCluster(ctx context.Context) error {
	for i, p := range c {
		err := p.await(ctx, func(ctx context.Context) error { return p.joinRedisCluster(ctx, c[:i]) })
		if err != nil {
			return p.Explain(ctx, err)
		}
	}
	for i, p := range c[:RedisPrimaries] {
		err := p.await(ctx, p.tryReplicatedWrite)
		if err != nil {
			return errors.Join(p.Explain(ctx, err), c[RedisPrimaries+i].Explain(ctx, err))
		}
	}
	return nil
}

// joinRedisCluster introduces a node to those before it, and gives it slots or a primary. It fails until a replica
// has heard of its primary, and may be repeated.
func (p *Process) joinRedisCluster(ctx context.Context, earlier Cluster) error {
	for _, other := range earlier {
		host, port, _ := net.SplitHostPort(other.Addr) // startProcess has joined them
		_, err := p.Do(ctx, "CLUSTER", "MEET", host, port, other.busPort)
		if err != nil {
			return err
		}
	}
	index := len(earlier)
	if index < RedisPrimaries {
		first := index * slotsPerPrimary
		_, err := p.Do(ctx, "CLUSTER", "ADDSLOTSRANGE", first, min(first+slotsPerPrimary, katakv.SlotCount)-1)
		return err
	}
	id, err := earlier[index-RedisPrimaries].Do(ctx, "CLUSTER", "MYID")
	if err != nil {
		return err
	}
	_, err = p.Do(ctx, "CLUSTER", "REPLICATE", id.Bytes)
	return err
}

// tryReplicatedWrite fails unless the primary knows all slots, and its replica has synced a write.
func (p *Process) tryReplicatedWrite(ctx context.Context) error {
	conn, err := client.Dial(ctx, p.Addr, client.Options{})
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	info, err := conn.Do(ctx, "CLUSTER", "INFO")
	if err != nil {
		return err
	}
	if !strings.Contains(info.Text(), "cluster_state:ok") {
		return errors.New("the cluster is down")
	}
	_, err = conn.Do(ctx, "FLUSHALL") // a write that needs no key of this primary
	if err != nil {
		return err
	}
	synced, err := conn.Do(ctx, "WAITAOF", 1, 1, probeMillis)
	if err != nil {
		return err
	}
	if replicas := synced.Elems[1].Int; replicas != 1 {
		return fmt.Errorf("%d replicas have synced a write", replicas)
	}
	return nil
}
