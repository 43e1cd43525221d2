package chaos

import (
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/lab/failover"
)

// outagePace is the pace of the writers of outages. After each write they rest: together they write to each shard
// several times in that time. On slow disks a write may wait for two syncs, hence the limit.
var outagePace = failover.Pace{
	Rest:  150 * time.Millisecond,
	Limit: 2 * (maxSyncDelay + maxSyncJitter) * time.Millisecond, Stay: true,
}

// outages measures for how long a shard accepts no writes. Each shard has one small writer at each node, so one of them
// is always where the shard can be written. The workload's clients cannot measure that: like applications, they wait
// long for a node that hangs.
func (st *environment) outages(shards []shardSlots) *failover.Writers {
	var addrs []string
	for _, n := range st.cluster.Nodes {
		addrs = append(addrs, n.Plain)
	}
	return failover.Start(addrs, outageKeys(len(addrs), shards), outagePace, failover.DialKataKV)
}

// outageKeys returns a key of each shard for each node, ordered by shard: writer i starts with node i modulo nodes.
func outageKeys(nodes int, shards []shardSlots) []failover.Key {
	var keys []failover.Key
	for _, s := range shards {
		for n := range nodes {
			keys = append(keys, failover.Key{Name: s.slots.Key(fmt.Sprintf("outage:%v:%d", s.id, n)), Group: int(s.id)})
		}
	}
	return keys
}
