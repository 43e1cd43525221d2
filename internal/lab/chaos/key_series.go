package chaos

import (
	"fmt"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// Limits of the history of one key. The cost of the linearizability check grows with the operations on a key and,
// steeply, with the writes of unknown outcome among them.
const (
	maxKeyOperations = 800
	maxKeyUnknown    = 6
	maxKeyAge        = 12 * time.Second
)

// keyKind is what the keys of a series hold.
type keyKind int

const (
	words   keyKind = iota // strings: SET in all its forms, APPEND, DEL
	numbers                // INCR, INCRBY and SET of numbers
	groups                 // three keys with one hash tag: MSET, MGET, DEL of several
	texts                  // strings that are only replaced and deleted, so that a value identifies its write
	counts                 // numbers that only grow, by INCR
	keyKinds
)

// strongKinds are for linearizable reads. relaxedKinds are for reads at any level: there, the value alone must show
// which write a stale read saw.
var (
	strongKinds  = []keyKind{words, numbers, groups}
	relaxedKinds = []keyKind{texts, counts}
)

// kindLetters are the first letters of the keys of each kind.
var kindLetters = [keyKinds]byte{words: 'w', numbers: 'n', groups: 'g', texts: 't', counts: 'c'}

// groupKeys is the number of keys in a generation of groups.
const groupKeys = 3

// keySeries is a series of keys in one shard. Clients use the newest generation of keys; older ones are only read again
// at the end.
type keySeries struct {
	number int
	kind   keyKind
	shard  katakv.ShardID
	slots  slot.Range

	mu struct {
		sync.Mutex
		newest *generation
		count  int // number of generations so far
	}
}

// generation is one key of a series, or one group of keys.
type generation struct {
	keys []string

	// Protected by keySeries.mu:
	operations, unknown int
	born                time.Duration
}

// newKeySeries returns perShard key series for each shard, cycling through kinds. A series supplies test clients with
// keys of one kind in one shard, and replaces them before their histories get too long to check.
func newKeySeries(perShard int, shards []shardSlots, kinds []keyKind) []*keySeries {
	series := make([]*keySeries, perShard*len(shards))
	for i := range series {
		s := shards[i%len(shards)]
		series[i] = &keySeries{number: i, kind: kinds[i/len(shards)%len(kinds)], shard: s.id, slots: s.slots}
	}
	return series
}

// shardSlots is a shard with its slots.
type shardSlots struct {
	id    katakv.ShardID
	slots slot.Range
}

// take returns the keys that test clients currently use in this series (a generation), and counts count more operations
// on them. It switches to fresh keys after too many operations, too many writes of unknown outcome or too much time,
// because the cost of the linearizability check grows with a key's history.
func (l *keySeries) take(count int, now time.Duration) *generation {
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.mu.newest
	if g == nil || g.operations >= maxKeyOperations || g.unknown >= maxKeyUnknown || now-g.born > maxKeyAge {
		g = l.newGeneration(l.mu.count, now)
		l.mu.newest = g
		l.mu.count++
	}
	g.operations += count
	return g
}

// addUnknown counts a write of unknown outcome.
func (l *keySeries) addUnknown(g *generation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	g.unknown++
}

// newGeneration returns fresh keys for test clients, in the series' shard: one key, or for the kind groups several keys
// for multi-key commands.
func (l *keySeries) newGeneration(number int, now time.Duration) *generation {
	g := &generation{born: now}
	name := l.slots.Key(fmt.Sprintf("%c:%d:%d", kindLetters[l.kind], l.number, number))
	if l.kind != groups {
		g.keys = []string{name}
		return g
	}
	// With name as their hash tag, all keys are in the slot of name, and so in the series' shard.
	for i := range groupKeys {
		g.keys = append(g.keys, fmt.Sprintf("{%s}:%c", name, 'a'+i))
	}
	return g
}
