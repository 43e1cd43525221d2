package routertest

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// Shards stands for the leaders of all shards. A kvtest.Store implements it.
type Shards interface {
	Execute(*command.Operation) (command.Reply, katakv.ShardID, katakv.Index)
	HomeOf(katakv.Slot) katakv.Slot
}

// boots counts the coordinators, so that no id of a transaction is used twice.
var boots atomic.Uint64

// Execute executes an atomic batch as a router does, and returns when no slot has anything left to do for it.
func Execute(store Shards, b router.Batch) {
	t := &coordinator.Transaction{
		Watched: b.Atomic.Watched, Idempotent: b.Atomic.Idempotent, RepeatUntil: time.Minute, Deadline: time.Minute,
	}
	if t.Idempotent != nil {
		t.Idempotent.Retention = katakv.DefaultRequestRetention
	}
	for i := range b.Calls {
		t.Commands = append(t.Commands, b.Calls[i].Operation)
	}
	t.Division = b.Atomic.Division
	served := drive(store, t)
	b.SetResult(t)
	for i := range b.Calls {
		b.Calls[i].ServedByShard = served
	}
	if b.Session == nil {
		return
	}
	for _, s := range served {
		b.Session.See(s)
	}
}

// drive executes a transaction, and returns which shards have logged its prepares.
func drive(store Shards, t *coordinator.Transaction) (served []katakv.Served) {
	c := coordinator.New(katakv.BootID(boots.Add(1)), store.HomeOf)
	c.Start(1, t)
	for now := time.Duration(0); c.Busy(); now += time.Second {
		for fx := c.Effects(); len(fx.Requests) > 0; fx = c.Effects() {
			for _, r := range fx.Requests {
				replies := make([]command.Reply, len(r.Operations))
				for i := range r.Operations {
					s := katakv.Served{Node: 1, Level: katakv.LevelStrong}
					if replies[i], s.Shard, s.Index = store.Execute(&r.Operations[i]); r.Transaction != nil {
						served = append(served, s)
					}
				}
				c.Answered(r, replies)
			}
		}
		c.SetTime(now, now)
		c.Tick()
	}
	return served
}

// DropAttachments removes messages and ACL denials from the replies of scripts, as a node does.
func DropAttachments(calls []router.Call) {
	for i := range calls {
		if !calls[i].KeepsMessages {
			calls[i].Reply.TakePublished(func(_, _ []byte, _ bool) {})
		}
	}
}
