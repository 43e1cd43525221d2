package simcheck

import (
	"fmt"
	"sort"
	"time"

	"github.com/katakv/katakv"
)

// Ages checks the ages that replicas claim, against all writes of a shard: a reply of age A must reflect every write
// acknowledged at least A before it. For a strong read, the age is the time since the request. Unlike [Bounded], it
// finds errors even if no key was written twice. Times are true times, not those of clocks in the cluster. The zero
// value is ready to use.
type Ages struct {
	acknowledged map[katakv.ShardID][]acknowledgement
}

// acknowledgement is the highest index of a shard that was acknowledged until a time.
type acknowledgement struct {
	at    time.Duration
	index katakv.Index
}

// Acknowledged records that a shard acknowledged the write at an index. Calls must be in the order of time.
func (a *Ages) Acknowledged(now time.Duration, shard katakv.ShardID, index katakv.Index) {
	if a.acknowledged == nil {
		a.acknowledged = map[katakv.ShardID][]acknowledgement{}
	}
	list := a.acknowledged[shard]
	if n := len(list); n > 0 && list[n-1].index >= index {
		return
	}
	a.acknowledged[shard] = append(list, acknowledgement{now, index})
}

// Answered checks that m may answer a read at an index and claim an age.
func (a *Ages) Answered(now time.Duration, m Member, index katakv.Index, age time.Duration) error {
	if age == katakv.UnknownAge {
		return nil
	}
	list := a.acknowledged[m.Shard]
	older := sort.Search(len(list), func(i int) bool { return list[i].at >= now-age })
	if older == 0 {
		return nil
	}
	if last := list[older-1]; last.index > index {
		return fmt.Errorf("%v answers at index %d and calls that %v old, though index %d was acknowledged %v ago",
			m, index, age, last.index, now-last.at)
	}
	return nil
}
