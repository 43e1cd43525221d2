package chaos

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

const (
	// messagesPerPhase are published at the start of a partition, during it, and after it.
	messagesPerPhase = 100
	// deliveryLimit is how long they may take: many times what finding a relay needs.
	deliveryLimit = 20 * time.Second

	numbersChannel      = "numbers"
	invalidationChannel = "__redis__:invalidate"
	keyspacePrefix      = "__keyspace@0__:"
)

// cutSubscriber is a fault that partitions the leader of a random shard from one other node, while a client of the
// first publishes and writes, and a client of the second subscribes. That client must get all messages in order, the
// keyspace event and an invalidation. The scenario's deadline is ignored, so that the check is complete.
func cutSubscriber(ctx context.Context, h *injector) error {
	ctx = context.WithoutCancel(ctx)
	from, key, err := h.anyLeaderWithKey(ctx)
	if err != nil {
		return err
	}
	count := len(h.cluster.Nodes)
	to := h.cluster.Nodes[(from.ID+h.rng.IntN(count-1))%count]
	d := &delivery{key: key}
	defer d.close()
	if err := d.connect(ctx, from, to); err != nil {
		return err
	}

	end := h.faults.begin(FaultCut, 0, "nodes %d and %d, between a publisher and a subscriber", from.ID, to.ID)
	if err := h.network.Cut(from.ID, to.ID); err != nil {
		end()
		return err
	}
	failure := d.checkPartition(ctx)
	err = h.network.Heal()
	end()
	if failure == nil {
		failure = d.publishAndReceive(ctx)
	}
	if failure != nil {
		h.tally.violate("pub/sub from node %d to node %d: %v", from.ID, to.ID, failure)
	}
	return err
}

// anyLeaderWithKey returns the leader of a random shard, and a key of that shard.
func (h *injector) anyLeaderWithKey(ctx context.Context) (*localcluster.Node, string, error) {
	shard := h.anyShard()
	v, err := h.view(ctx, 0)
	if err != nil {
		return nil, "", err
	}
	for _, s := range v.Shards {
		if s.ID == shard && s.Slots != nil {
			return h.cluster.Nodes[max(s.Leader, katakv.NodeID(1))-1], s.Slots.Key("observed"), nil
		}
	}
	return nil, "", fmt.Errorf("%v has no slots", shard)
}

// delivery checks what a subscriber gets from a publisher on another node.
type delivery struct {
	key                            string
	publisher, subscriber, tracker *client.Conn

	published, received int
	// eventDue and invalidationDue are set from a write of the key until the subscriber is notified.
	eventDue, invalidationDue bool
}

// connect opens the connections. The subscriber also gets the keyspace events and the invalidations of the key.
func (d *delivery) connect(ctx context.Context, from, to *localcluster.Node) error {
	dial := func(n *localcluster.Node, conn **client.Conn) (err error) {
		*conn, err = client.Dial(ctx, n.Plain, client.Options{Timeout: deliveryLimit})
		return err
	}
	if err := errors.Join(dial(from, &d.publisher), dial(to, &d.subscriber), dial(to, &d.tracker)); err != nil {
		return err
	}
	id, err := d.subscriber.Do(ctx, "CLIENT", "ID")
	do := func(conn *client.Conn, args ...any) {
		if err == nil {
			_, err = conn.Do(ctx, args...)
		}
	}
	do(d.subscriber, "SUBSCRIBE", numbersChannel)
	do(d.subscriber, "SUBSCRIBE", keyspacePrefix+d.key)
	do(d.tracker, "CLIENT", "TRACKING", "ON", "REDIRECT", id.Int, "BCAST", "PREFIX", d.key)
	if err != nil {
		return err
	}
	// The meta shard may still be recovering from the previous partition.
	ctx, cancel := context.WithTimeout(ctx, deliveryLimit)
	defer cancel()
	clock.Poll(ctx, time.Second, func() bool {
		_, err = d.publisher.Do(ctx, "CONFIG", "SET", "notify-keyspace-events", "K$")
		return err == nil
	})
	return err
}

func (d *delivery) close() {
	for _, conn := range []*client.Conn{d.publisher, d.subscriber, d.tracker} {
		if conn != nil {
			_ = conn.Close() // nothing depends on the result
		}
	}
}

// checkPartition writes and publishes before the nodes have noticed the partition, and publishes again once the first
// messages have arrived.
func (d *delivery) checkPartition(ctx context.Context) error {
	_, err := d.publisher.Do(ctx, "SET", d.key, 1)
	d.eventDue, d.invalidationDue = err == nil, err == nil // a write may fail during an election
	if err := d.publishAndReceive(ctx); err != nil {
		return err
	}
	return d.publishAndReceive(ctx)
}

// publishAndReceive publishes the next numbers, and waits until the subscriber has all that is due.
func (d *delivery) publishAndReceive(ctx context.Context) error {
	for range messagesPerPhase {
		if _, err := d.publisher.Do(ctx, "PUBLISH", numbersChannel, d.published); err != nil {
			return err
		}
		d.published++
	}
	for began := clock.Monotonic(); d.received < d.published || d.eventDue || d.invalidationDue; {
		if clock.Monotonic()-began > deliveryLimit {
			return fmt.Errorf("%d of %d messages have arrived; keyspace event missing: %t; invalidation missing: %t",
				d.received, d.published, d.eventDue, d.invalidationDue)
		}
		if err := d.receive(ctx); err != nil {
			return err
		}
	}
	return nil
}

// receive handles the subscriber's next message, if there is one.
func (d *delivery) receive(ctx context.Context) error {
	const pollInterval, messageElements = 5 * time.Millisecond, 3
	v, err := d.subscriber.Do(ctx, "PING") // the client reads one value for each command
	switch {
	case err != nil:
		return fmt.Errorf("the subscriber is disconnected: %w", err)
	case len(v.Elems) < messageElements:
		<-clock.After(pollInterval)
	case v.Elems[1].Text() == invalidationChannel:
		d.invalidationDue = false
	case v.Elems[1].Text() == keyspacePrefix+d.key:
		d.eventDue = false
	case v.Elems[2].Text() == strconv.Itoa(d.received):
		d.received++
	default:
		return fmt.Errorf("got message %s, want %d", v.Elems[2].Text(), d.received)
	}
	return nil
}
