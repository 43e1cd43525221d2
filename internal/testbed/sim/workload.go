package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/lab/check"
)

// Workload configures what the clients do.
type Workload struct {
	Clients int
	// Readers is how many of the clients only read, each through one node for the whole run. Other clients leave a node
	// that no longer leads, so only these find stale answers there.
	Readers int
	// Loyal is the probability that another client stays with one node until that stops answering.
	Loyal float64
	// Once is the probability that a client gives its writes request ids, and sends those of unknown outcome again for
	// RetryFor.
	Once     float64
	RetryFor time.Duration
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

// mostUnknown is how many writes of unknown outcome a key, or all keys of a tag, may have before another one replaces
// it. Nearly each of them doubles the checker's work.
const mostUnknown = 6

// generator generates the commands of a client.
type generator struct {
	load    Workload
	rng     *rand.Rand
	values  int
	prefix  string         // makes values unique among clients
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
	if g.load.Sweeping && !g.readOnly && generation > 0 && g.rng.IntN(sweepOneIn) == 0 {
		return check.Operation{
			Kind: check.Del,
			Keys: []string{g.name("register", generation-1, g.rng.IntN(g.load.Registers))},
		}
	}
	sorts := [...]int{g.load.Registers, g.load.Counters, g.load.Lists, g.load.Groups * groupKeys}
	at := g.rng.IntN(sorts[0] + sorts[1] + sorts[2] + sorts[3])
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
		return g.register(g.name("register", generation, at))
	case 1:
		return g.counter(g.name("counter", generation, at))
	case 2:
		return g.list(g.name("list", generation, at))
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
		if g.unknown[name] < mostUnknown {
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
	v := g.word()
	if g.load.LargeBytes > 0 && g.rng.IntN(max(g.load.LargeOneIn, 1)) == 0 {
		size := g.rng.IntN(g.load.LargeBytes)
		v = fmt.Sprintf("%s%s%d%s%s", v, padMark, size, padMark, strings.Repeat("x", size))
	}
	return v
}

// word returns a short value that no other write uses.
func (g *generator) word() string {
	g.values++
	return fmt.Sprintf("%s.%d", g.prefix, g.values)
}

// register returns a random operation on a register.
func (g *generator) register(key string) check.Operation {
	op := check.Operation{Keys: []string{key}}
	switch g.rng.IntN(15) {
	case 12, 13, 14:
		g.compareAndSet(&op)
	case 0, 1, 2, 3:
		op.Kind = check.Get
	case 4, 5, 6:
		op.Kind, op.Values = check.Set, []string{g.value()}
	case 7:
		op.Kind, op.Values = check.Set, []string{g.value()}
		op.Options = pick(g.rng, check.IfAbsent, check.IfPresent, check.WithGet, check.IfPresent|check.WithGet)
	case 8:
		op.Kind, op.Values = check.SetNX, []string{g.value()}
	case 9:
		op.Kind = check.Del
	case 10:
		op.Kind = check.Strlen
	default:
		op.Kind = check.Exists
	}
	return op
}

func (g *generator) counter(key string) check.Operation {
	op := check.Operation{Keys: []string{key}, Kind: check.Get}
	if g.rng.IntN(3) > 0 {
		op.Kind, op.Delta = check.IncrBy, 1
	}
	return op
}

func (g *generator) list(key string) check.Operation {
	op := check.Operation{Keys: []string{key}, Kind: check.Get}
	if g.rng.IntN(3) > 0 {
		op.Kind = check.Append
		op.Values = []string{g.word() + ";"}
	}
	return op
}

// group returns a command on several keys of one hash tag.
func (g *generator) group(name string) check.Operation {
	db, tag := splitDatabase(name)
	keys := make([]string, groupKeys)
	for i := range keys {
		keys[i] = inDatabase(db, fmt.Sprintf("{%s}:%d", tag, i))
	}
	g.rng.Shuffle(groupKeys, func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	keys = keys[:1+g.rng.IntN(groupKeys)]
	op := check.Operation{Keys: keys}
	kinds := 6
	if g.load.Transactions {
		kinds = 12
	}
	switch g.rng.IntN(kinds) {
	case 0, 1:
		op.Kind = check.MSet
		for range keys {
			op.Values = append(op.Values, g.word())
		}
	case 2:
		op.Kind = check.Del
	case 3:
		op.Kind = check.Exists
	case 6, 7, 8:
		g.transaction(&op, keys)
	case 9, 10, 11:
		op.Kind, op.Delta = check.MGet, asRecords
	default:
		op.Kind = check.MGet
	}
	return op
}
