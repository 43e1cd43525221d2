package pubsub

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
)

// relayReceiver passes the batches of other nodes' relays to their targets. See relay.go.
type relayReceiver struct {
	find func(id uint64) *Client

	mu sync.Mutex
	// leases are by session.
	leases map[string]*lease
}

// lease lasts from one batch of a relay until the next.
type lease struct {
	targets []uint64
	timer   *time.Timer
}

// ReceiveRedirects lets the clients that find returns be the targets of a REDIRECT on other nodes. Call it once, before
// the node receives messages.
func ReceiveRedirects(peers *activity.Hub, find func(id uint64) *Client) {
	r := &relayReceiver{find: find, leases: make(map[string]*lease)}
	activity.Handle(peers, activity.QueryRedirects, r.receive)
}

func (r *relayReceiver) receive(_ context.Context, batch relayBatch) *relayAck {
	ack := new(relayAck)
	for _, id := range batch.Targets {
		if target := r.find(id); target != nil {
			target.becomeTarget()
		} else {
			ack.Gone = append(ack.Gone, id)
		}
	}
	for _, i := range batch.Invalidations {
		r.push(i)
	}
	r.renew(batch.Session, batch.Targets)
	return ack
}

func (r *relayReceiver) push(i invalidation) {
	if target := r.find(i.Target); target != nil {
		target.pushRedirected(i.Keys)
	}
}

// renew replaces the lease of a session. Without targets, it ends the lease.
func (r *relayReceiver) renew(session string, targets []uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if old := r.leases[session]; old != nil {
		old.timer.Stop()
		delete(r.leases, session)
	}
	if len(targets) > 0 {
		l := &lease{targets: targets}
		l.timer = clock.AfterFunc(relayLease, func() { r.expire(session, l) })
		r.leases[session] = l
	}
}

// expire invalidates all keys for the targets of a relay that has fallen silent.
func (r *relayReceiver) expire(session string, l *lease) {
	r.mu.Lock()
	if r.leases[session] == l {
		delete(r.leases, session)
	}
	r.mu.Unlock()
	for _, id := range l.targets {
		r.push(invalidation{Target: id})
	}
}
