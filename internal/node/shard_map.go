package node

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv"
)

// shardMap maps each shard that has needed one to a T. Readers take no lock: the map is copied on write.
type shardMap[T any] struct {
	all     atomic.Pointer[map[katakv.ShardID]*T]
	growing sync.Mutex
	// first has the first shards again, which are all that most clusters have. Each GET looks here twice.
	first [64]atomic.Pointer[T]
}

// find returns the T of a shard, or nil.
func (p *shardMap[T]) find(shard katakv.ShardID) *T {
	if shard < katakv.ShardID(len(p.first)) {
		return p.first[shard].Load()
	}
	return p.known()[shard]
}

// known returns all by shard. The map never changes.
func (p *shardMap[T]) known() map[katakv.ShardID]*T {
	if all := p.all.Load(); all != nil {
		return *all
	}
	return nil
}

// of returns the T of a shard, and creates it if there is none. Readers take no lock, so it publishes a new copy of the
// map instead of changing the old one. Shards with low ids are also stored in the array first, for faster lookups.
func (p *shardMap[T]) of(shard katakv.ShardID) *T {
	if place := p.find(shard); place != nil {
		return place
	}
	p.growing.Lock()
	defer p.growing.Unlock()
	if place := p.find(shard); place != nil {
		return place
	}
	larger, place := map[katakv.ShardID]*T{}, new(T)
	maps.Copy(larger, p.known())
	larger[shard] = place
	p.all.Store(&larger)
	if shard < katakv.ShardID(len(p.first)) {
		p.first[shard].Store(place)
	}
	return place
}
