package chaos

import (
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/lab/failover"
)

// outagePace throttles the writers that measure outages. Each pauses after a write, but together they write to each
// shard several times in that pause. The timeout allows for two syncs on a slow disk.
var outagePace = failover.Pace{
	Rest:  150 * time.Millisecond,
	Limit: 2 * (maxSyncDelay + maxSyncJitter) * time.Millisecond, Stay: true,
}

// outages starts the writers that measure for how long each shard accepts no writes. Each shard has one low-rate writer
// at each node, so one of them is always where the shard can be written. The workload's clients cannot measure that:
// like applications, they wait long for a node that hangs.
func (st *environment) outages(shards []shardSlots) *failover.Writers {
	var addrs []string
	for _, n := range st.cluster.Nodes {
		addrs = append(addrs, n.Plain)
	}
	return failover.Start(addrs, outageKeys(len(addrs), shards), outagePace, failover.DialKataKV)
}

// outageKeys returns the keys of the writers that measure write outages: one for each shard and node. They are ordered
// by shard, because writer i uses node i modulo nodes. So each shard gets a writer at every node.
func outageKeys(nodes int, shards []shardSlots) []failover.Key {
	var keys []failover.Key
	for _, s := range shards {
		for n := range nodes {
			keys = append(keys, failover.Key{Name: s.slots.Key(fmt.Sprintf("outage:%v:%d", s.id, n)), Group: int(s.id)})
		}
	}
	return keys
}
