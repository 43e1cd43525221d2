package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
)

// Workload configures what the clients do.
type Workload struct {
	Clients int
	// Readers is how many of the clients only read, each through one node for the whole run. Other clients leave a node
	// that no longer leads, so only these find stale answers there.
	Readers int
	// Loyal is the probability that another client stays with one node until that stops answering.
	Loyal float64
	// Idempotent is the probability that a client gives its writes request ids, and sends those of unknown outcome
	// again for RetryFor.
	Idempotent float64
	RetryFor   time.Duration
	// Levels is the probability that a client reads at another level than the default, for the whole run.
	Levels float64
	// Sweeping makes clients delete the registers of the previous generation, so that shards become empty.
	Sweeping bool
	// Think is the longest pause between two commands of a client.
	Think time.Duration
	// Registers, Counters and Lists are the numbers of keys of each type in a generation. Groups is the number of hash
	// tags, each with groupKeys keys.
	Registers, Counters, Lists, Groups int
	// Database is the number of another database, which has half of the keys and groups of keys, under the names that
	// the others have in database 0; 0 keeps all in database 0.
	Database uint8
	// Transactions makes clients also change the keys of a hash tag by transactions.
	Transactions bool
	// Contended runs the ledger over several slots, with clients that hardly pause: keys are locked most of the time.
	Contended bool
	// Generation is how long the keys of one generation are used. The history of a key must stay short: the checker's
	// work grows with it, and with every write of unknown outcome.
	Generation time.Duration
	// Pipeline is the largest number of commands sent at once.
	Pipeline int
	// LargeBytes is the largest size of padded values. One value in LargeOneIn is padded.
	LargeBytes, LargeOneIn int
}

const (
	// groupKeys is how many keys share a hash tag.
	groupKeys = 3
	// sweepOneIn: one command in so many of a sweeping client deletes a key of the previous generation.
	sweepOneIn = 3
	// padMark separates the parts of a padded value: "id~size~xxxx".
	padMark = "~"
)

// maxUnknown is how many writes of unknown outcome a key, or all keys of a tag, may have before another one replaces
// it. Nearly each of them doubles the checker's work.
const maxUnknown = 6

// The operations on each sort of keys.
var (
	registerMix = workload.Mix{
		{Weight: 4, Kind: check.Get},
		{Weight: 3, Kind: check.Set},
		{Weight: 1, Kind: check.Set, Options: []check.SetOptions{
			check.IfAbsent, check.IfPresent, check.WithGet, check.IfPresent | check.WithGet,
		}},
		{Weight: 1, Kind: check.SetNX},
		{Weight: 1, Kind: check.Del},
		{Weight: 1, Kind: check.Strlen},
		{Weight: 1, Kind: check.Exists},
		{Weight: 3, Kind: check.CompareAndSet},
	}
	counterMix = workload.Mix{{Weight: 1, Kind: check.Get}, {Weight: 2, Kind: check.IncrBy, Delta: 1}}
	listMix    = workload.Mix{{Weight: 1, Kind: check.Get}, {Weight: 2, Kind: check.Append}}
	groupMix   = workload.Mix{
		{Weight: 2, Kind: check.MSet},
		{Weight: 1, Kind: check.Del},
		{Weight: 1, Kind: check.Exists},
		{Weight: 2, Kind: check.MGet},
	}
	transactionMix = slices.Concat(groupMix, workload.Mix{
		{Weight: 3, Kind: check.Transaction},
		{Weight: 3, Kind: check.MGet, Delta: asRecords},
	})
)

// generator generates the commands of a client.
type generator struct {
	workload.Generator
	load    Workload
	unknown map[string]int // writes of unknown outcome of all clients, by key or tag
	// readOnly restricts the generator to reads.
	readOnly bool
	// retries means that the client gives its writes request ids.
	retries bool
	records records
	// nextTransaction are keys whose records the client has just read. Its next command is a transaction on them.
	nextTransaction []string
}

// next returns a command on keys of the current generation.
func (g *generator) next(now time.Duration) check.Operation {
	if keys := g.nextTransaction; keys != nil && !g.readOnly {
		g.nextTransaction = nil
		op := check.Operation{}
		g.transaction(&op, keys)
		return op
	}
	generation := int(now / g.load.Generation)
	if g.load.Sweeping && !g.readOnly && generation > 0 && g.Rand.IntN(sweepOneIn) == 0 {
		return check.Operation{
			Kind: check.Del,
			Keys: []string{g.name("register", generation-1, g.Rand.IntN(g.load.Registers))},
		}
	}
	sorts := [...]int{g.load.Registers, g.load.Counters, g.load.Lists, g.load.Groups * groupKeys}
	at := g.Rand.IntN(sorts[0] + sorts[1] + sorts[2] + sorts[3])
	for sort, n := range sorts {
		if at < n {
			return g.onKey(sort, generation, at)
		}
		at -= n
	}
	panic("BUG: no key was drawn")
}

func (g *generator) onKey(sort, generation, at int) check.Operation {
	for {
		if op := g.draw(sort, generation, at); !g.readOnly || !op.Kind.Writes() {
			return op
		}
	}
}

// draw returns a random operation on one sort of keys: registers, counters, lists or groups.
func (g *generator) draw(sort, generation, at int) check.Operation {
	switch sort {
	case 0:
		op := g.Draw(registerMix, g.value, g.name("register", generation, at))
		if op.Kind == check.CompareAndSet {
			g.compareAndSet(&op)
		}
		return op
	case 1:
		return g.Draw(counterMix, nil, g.name("counter", generation, at))
	case 2:
		return g.Draw(listMix, g.Word, g.name("list", generation, at))
	default:
		return g.group(g.name("group", generation, at/groupKeys))
	}
}

// name returns the name of a key or tag. It passes over versions with too many writes of unknown outcome, which the
// checker cannot take.
func (g *generator) name(sort string, generation, at int) string {
	db := uint8(0)
	if g.load.Database > 0 {
		if (generation+at+len(sort))%2 == 0 {
			db = g.load.Database
		}
		at /= 2
	}
	for version := 0; ; version++ {
		name := inDatabase(db, fmt.Sprintf("%s:%d:%d:%d", sort, generation, at, version))
		if g.unknown[name] < maxUnknown {
			return name
		}
	}
}

// nameOf returns the tag of a key, or the key if it has no tag.
func nameOf(key string) string {
	db, name := splitDatabase(key)
	if tag, _, found := strings.Cut(strings.TrimPrefix(name, "{"), "}"); found {
		return inDatabase(db, tag)
	}
	return key
}

// checkedExactlyOnce reports whether a key is written by one kind of operation only, as [check.ExactlyOnce] requires.
func checkedExactlyOnce(key string) bool {
	_, name := splitDatabase(key)
	return strings.HasPrefix(name, "counter:") || strings.HasPrefix(name, "list:")
}

// value returns a value that no other write uses, sometimes a large one.
func (g *generator) value() string {
	v := g.Word()
	if g.load.LargeBytes > 0 && g.Rand.IntN(max(g.load.LargeOneIn, 1)) == 0 {
		size := g.Rand.IntN(g.load.LargeBytes)
		v = fmt.Sprintf("%s%s%d%s%s", v, padMark, size, padMark, strings.Repeat("x", size))
	}
	return v
}

// group returns a command on several keys of one hash tag.
func (g *generator) group(name string) check.Operation {
	db, tag := splitDatabase(name)
	keys := make([]string, groupKeys)
	for i := range keys {
		keys[i] = inDatabase(db, fmt.Sprintf("{%s}:%d", tag, i))
	}
	g.Rand.Shuffle(groupKeys, func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	keys = keys[:1+g.Rand.IntN(groupKeys)]
	mix := groupMix
	if g.load.Transactions {
		mix = transactionMix
	}
	op := g.Draw(mix, g.Word, keys...)
	if op.Kind == check.Transaction {
		g.transaction(&op, keys)
	}
	return op
}
