package executor

import (
	"cmp"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

// maxShardSkew is by how many milliseconds the time of a shard may differ from the nodes' time without a clock step.
const maxShardSkew = 5000

// requireOneClock adds a condition on the shard's time to the commit of a group of commands that reads the time or
// writes expiry times. Each shard then checks that its time is close to the time at which the commands ran. This guards
// against steps of the wall clocks, which shards follow one after the other. An expiry time from before the step would
// delete the key in a shard that has stepped forward, or be far too late in one that has stepped back.
//
// While the nodes' clocks differ, the shards' times do not converge, so the check could never succeed.
func (l *Lane) requireOneClock(o *workspace.Outcome) {
	if !o.UsedTime && !o.WritesExpiry {
		return
	}
	if _, agreed := l.host.ClusterTime(); !agreed {
		return
	}
	var age time.Duration // no less than has passed since the group got its time
	for _, m := range l.members {
		age = max(age, l.age(m))
	}
	from, until := o.Time-l.schedule.lead-maxShardSkew, o.Time+age.Milliseconds()+commitTime(o)+maxShardSkew
	if len(o.Writes) == 0 {
		from = 0 // an idle shard would need a log entry to show that it has reached a time
	}
	topology, checked := l.host.Topology(), make(map[katakv.ShardID]bool)
	isFirstIn := func(s katakv.Slot) bool {
		shard, _ := topology.ShardAt(s)
		first := !checked[shard.ID]
		checked[shard.ID] = true
		return first
	}
	// One check for each shard is enough. It is attached to a key that was read there, or else to an extra entry that
	// checks only the time.
	for i := range o.Watched {
		if w := &o.Watched[i]; isFirstIn(slot.In(w.DB, w.Key)) {
			w.From, w.Until = max(w.From, from), min(cmp.Or(w.Until, until), until)
		}
	}
	for i := range o.Writes {
		if op := &o.Writes[i]; op.NumKeys() > 0 && isFirstIn(op.Slot()) {
			limits := txn.Watched{Key: op.Key(0), OnlyTime: true, From: from, Until: until}
			o.Watched = append(o.Watched, txn.WatchedIn{DB: op.DB, Watched: limits})
		}
	}
}
