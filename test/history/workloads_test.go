package history

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv/test/harness"
)

const (
	// runLength is the number of like writes in a long pipeline, which a server may be tempted to run in parallel.
	runLength = 20
	// maxRequests limits a background client in one round, and with it the search.
	maxRequests = 30
	// poppers is the number of clients that compete for elements.
	poppers = 3
	// shortWait is the timeout of a blocking command that may get nothing. A round lasts at least as long.
	shortWait = 30 * time.Millisecond
	// maxDelay is the longest time between two requests of a client. It is about the time of a write.
	maxDelay = 2 * time.Millisecond
)

// workload plans rounds. All but the last aim at one guarantee, so that a failure points to its cause.
type workload struct {
	name   string
	rounds int
	plan   func(*planner)
}

var workloads = []workload{
	{"order", 20, (*planner).order},
	{"priority", 45, (*planner).priority},
	{"waiting", 20, (*planner).waiting},
	{"flush", 25, (*planner).flush},
	{"pause", 8, (*planner).pause},
	{"listings", 20, (*planner).listings},
	{"streams", 25, (*planner).streams},
	{"mixed", 25, (*planner).mixed},
}

// request is what a client sends before it awaits replies: one operation, or a pipeline.
type request struct {
	operations []*operation
	delay      time.Duration
	// preferHTTP sends it over HTTP, if that can express it.
	preferHTTP bool
}

// role is when a client runs.
type role int

const (
	// A foreground client sends all its requests.
	foreground role = iota
	// A background client stops once all foreground clients have ended.
	background
	// A waiter sends one blocking pop. Later clients start once it is blocked.
	waiter
)

// plan is the part of one client in a round.
type plan struct {
	role     role
	node     int // modulo the number of nodes
	requests []request
}

// round is a plan for concurrent clients.
type round struct {
	// setup is a transaction that runs before them. It begins with FLUSHDB.
	setup   *operation
	clients []plan
	// final reads all keys after them.
	final request
}

// awaited returns the keys of the round's waiters.
func (r *round) awaited() (keys []string) {
	for _, p := range r.clients {
		if p.role == waiter {
			keys = append(keys, p.requests[0].operations[0].awaited()...)
		}
	}
	return keys
}

// planner draws a round.
type planner struct {
	round
	rng                              *rand.Rand
	stringKeys, listKeys, streamKeys []string
	values                           int
}

func (w workload) draw(seed uint64, number int) *round {
	p := &planner{rng: rand.New(rand.NewPCG(seed, uint64(number)))}
	p.stringKeys, p.listKeys, p.streamKeys = p.newKeys("s", 8), p.newKeys("l", 4), p.newKeys("x", 3)
	p.setup = &operation{form: multi, commands: []command{{"FLUSHDB"}}}
	w.plan(p)
	p.final.operations = pipeline(append(p.readLists(), p.readStrings(), p.readStreams(), command{"KEYS", "*"})...)
	return &p.round
}

// newKeys returns keys in random slots. Some share a slot.
func (p *planner) newKeys(prefix string, count int) (keys []string) {
	tag := p.rng.IntN(10_000)
	for i := range count {
		if !p.oneIn(6) {
			tag = p.rng.IntN(10_000)
		}
		keys = append(keys, fmt.Sprintf("%s%d{%d}", prefix, i, tag))
	}
	return keys
}

// order has long pipelines of one write, and clients that look at their progress.
func (p *planner) order() {
	p.add(foreground, 1, p.longPipeline)
	for range 2 {
		p.add(background, maxRequests, func() []*operation { return pipeline(p.readStrings()) })
	}
	p.add(background, maxRequests, func() []*operation { return pipeline(p.some(4, p.get)...) })
	p.add(background, 3, func() []*operation { return pipeline(p.some(3, p.set)...) })
}

// priority has clients that wait for several lists, and transactions that fill several at once.
func (p *planner) priority() {
	p.addPoppers(foreground)
	p.add(foreground, poppers, func() []*operation { return p.fill(1) })
	p.add(background, maxRequests, func() []*operation { return p.atomic(p.readLists()...) })
}

// waiting has clients that block one after another, and one transaction with elements for all. KataKV does not keep
// their order if a further write arrives while they are being served.
func (p *planner) waiting() {
	p.addPoppers(waiter)
	p.add(foreground, 1, func() []*operation { return p.fill(poppers) })
	p.add(background, maxRequests, func() []*operation { return p.atomic(p.readLists()...) })
}

// queues divides the lists: all poppers wait for last, some also for others, and none for sink.
func (p *planner) queues() (others []string, last, sink string) {
	return p.listKeys[2:], p.listKeys[1], p.listKeys[0]
}

func (p *planner) addPoppers(role role) {
	others, last, sink := p.queues()
	for range poppers {
		keys := append(p.sample(others, 0), last)
		p.add(role, 1, func() []*operation { return p.pop(keys, sink, harness.Patience/2) })
	}
}

// fill returns a transaction that pushes enough for that many poppers, and often more.
func (p *planner) fill(served int) []*operation {
	others, last, _ := p.queues()
	var pushes []command
	for _, key := range append(p.sample(others, 0), slices.Repeat([]string{last}, served)...) {
		pushes = append(pushes, command{"RPUSH", key, p.value()})
	}
	return p.atomic(p.shuffled(pushes)...)
}

// flush has flushes, and transactions of which they must remove all or nothing. Each transaction shows what is left of
// the previous one. Clients share no keys, since a transaction that waits for locks seldom meets a flush.
func (p *planner) flush() {
	p.add(foreground, 4, p.flushDatabase)
	p.add(background, maxRequests, func() []*operation {
		var pushes []command
		for _, key := range p.listKeys {
			pushes = append(pushes, command{"RPUSH", key, p.value()})
		}
		return p.atomic(pushes...)
	})
	for own := range slices.Chunk(p.stringKeys, 4) {
		p.add(background, maxRequests, func() []*operation {
			commands := []command{append(command{"MGET"}, own...)}
			for _, key := range own {
				commands = append(commands, command{"SET", key, p.value()})
			}
			return p.atomic(commands...)
		})
	}
}

// pause has writers and a blocked client on all nodes, and a client that pauses them.
func (p *planner) pause() {
	p.addPauser(func() []*operation { return pipeline(append(p.readLists(), p.readStrings(), p.readStreams())...) })
	p.add(background, maxRequests, func() []*operation { return pipeline(p.set()) })
	p.add(background, maxRequests, func() []*operation { return p.atomic(p.set(), p.push()) })
	p.add(background, maxRequests, func() []*operation { return pipeline(p.push()) })
	p.add(background, maxRequests, func() []*operation { return p.pop(p.listKeys, "", shortWait) })
}

// listings has keys that move between shards, and clients that list the database.
func (p *planner) listings() {
	// One key, because RANDOMKEY shows a mistake only if the database seems empty.
	moving := p.stringKeys[0]
	p.prepare(command{"SET", moving, p.value()})
	p.add(foreground, 5, func() []*operation {
		from := moving
		moving = p.pick(p.stringKeys)
		if p.oneIn(2) {
			return p.atomic(command{"DEL", from}, command{"SET", moving, p.value()})
		}
		return pipeline(command{"RENAME", from, moving})
	})
	if p.oneIn(2) {
		p.prepare(p.push(), p.push())
		p.add(background, maxRequests, func() []*operation { return pipeline(p.move()) })
	}
	p.add(background, maxRequests, func() []*operation { return pipeline(p.listing()) })
	p.add(background, maxRequests, func() []*operation {
		reads := p.some(2, p.listing)
		if p.oneIn(2) {
			reads = append(reads, p.readStrings())
		}
		return p.atomic(reads...)
	})
}

// streams has transactions that add to several streams, and clients that read them together.
func (p *planner) streams() {
	p.add(foreground, 4, func() []*operation { return p.atomic(p.some(3, p.addEntry)...) })
	p.add(foreground, 1, func() []*operation { return p.awaitStreams(harness.Patience / 2) })
	for range 2 {
		p.add(background, maxRequests, func() []*operation { return pipeline(p.readStreams()) })
	}
}

// mixed has everything at once.
func (p *planner) mixed() {
	p.prepare(p.set(), p.set(), p.push())
	switch p.rng.IntN(4) {
	case 0:
		p.addPauser(func() []*operation { return pipeline(p.read()) })
	case 1:
		p.add(foreground, 1, p.longPipeline)
	}
	for range 3 {
		p.add(foreground, 4, func() []*operation {
			operations := p.anything()
			for len(operations) < 4 && p.oneIn(2) {
				operations = append(operations, p.anything()...)
			}
			return operations
		})
	}
	p.add(background, maxRequests, func() []*operation { return pipeline(p.some(2, p.read)...) })
}

// add adds a client on the next node. It calls next for each request.
func (p *planner) add(role role, requests int, next func() []*operation) {
	client := plan{role: role, node: p.rng.IntN(1 << 16)}
	if len(p.clients) > 0 && !p.oneIn(4) {
		client.node = p.clients[len(p.clients)-1].node + 1
	}
	for range requests {
		delay := time.Duration(p.rng.Int64N(int64(maxDelay)))
		client.requests = append(client.requests, request{operations: next(), delay: delay, preferHTTP: p.oneIn(4)})
	}
	p.clients = append(p.clients, client)
}

// addPauser adds a client that pauses writes, reads for a while, and ends the pause.
func (p *planner) addPauser(read func() []*operation) {
	p.add(foreground, 12, read)
	requests := p.clients[len(p.clients)-1].requests
	forever := strconv.FormatInt(time.Hour.Milliseconds(), 10)
	requests[2].operations = pipeline(command{"CLIENT", "PAUSE", forever, "WRITE"})
	requests[len(requests)-2].operations = pipeline(command{"CLIENT", "UNPAUSE"})
}

func (p *planner) prepare(commands ...command) {
	p.setup.commands = append(p.setup.commands, commands...)
}

func pipeline(commands ...command) (operations []*operation) {
	for _, c := range commands {
		operations = append(operations, &operation{commands: []command{c}})
	}
	return operations
}

// atomic returns a transaction or a script.
func (p *planner) atomic(commands ...command) []*operation {
	forms := []form{multi, multi, multi, script, oneKeyScript, undeclaredScript}
	return []*operation{{form: forms[p.rng.IntN(len(forms))], commands: commands}}
}

// longPipeline returns a run of SETs, or of scripts that also append to one list.
func (p *planner) longPipeline() (operations []*operation) {
	form := []form{single, single, script, oneKeyScript}[p.rng.IntN(4)]
	for range runLength {
		op := &operation{form: form, commands: []command{p.set()}}
		if form != single {
			op.commands = append(op.commands, command{"RPUSH", p.listKeys[0], p.value()})
		}
		operations = append(operations, op)
	}
	return operations
}

func (p *planner) flushDatabase() []*operation {
	if p.oneIn(4) {
		return p.atomic(p.set(), command{"FLUSHDB"}, p.push())
	}
	return pipeline(command{"FLUSHDB"})
}

func (p *planner) anything() []*operation {
	switch n := p.rng.IntN(20); {
	case n == 0:
		return p.flushDatabase()
	case n == 1:
		return p.awaitStreams(shortWait)
	case n < 5:
		return p.pop(p.sample(p.listKeys, 1), p.pick(p.listKeys), shortWait)
	case n < 11:
		return p.atomic(p.some(4, p.readOrWrite)...)
	}
	return pipeline(p.readOrWrite())
}

// pop returns a blocking pop. A pop of one list may move the element to destination.
func (p *planner) pop(keys []string, destination string, timeout time.Duration) []*operation {
	seconds := fmt.Sprint(timeout.Seconds())
	c := slices.Concat(command{"BLPOP"}, keys, command{seconds})
	switch {
	case len(keys) == 1 && p.oneIn(2):
		c = command{"BLMOVE", keys[0], destination, "LEFT", "RIGHT", seconds}
	case p.oneIn(3):
		c = slices.Concat(command{"BLMPOP", seconds, strconv.Itoa(len(keys))}, keys, command{"LEFT"})
	}
	return []*operation{{commands: []command{c}, timeout: timeout}}
}

func (p *planner) awaitStreams(timeout time.Duration) []*operation {
	c := slices.Insert(p.readStreams(), 1, "BLOCK", strconv.FormatInt(timeout.Milliseconds(), 10))
	return []*operation{{commands: []command{c}, timeout: timeout}}
}

func (p *planner) readOrWrite() command {
	return p.oneOf(p.read, p.read, p.read, p.set, p.push, p.push, p.move, p.addEntry, p.rename, p.setTwo, p.deleteTwo)
}

func (p *planner) read() command {
	return p.oneOf(p.get, p.readStrings, p.readList, p.readStreams, p.exists, p.listing, p.listing)
}

func (p *planner) listing() command {
	return []command{{"KEYS", "*"}, {"DBSIZE"}, {"RANDOMKEY"}}[p.rng.IntN(3)]
}

func (p *planner) get() command         { return command{"GET", p.pick(p.stringKeys)} }
func (p *planner) readStrings() command { return append(command{"MGET"}, p.stringKeys...) }
func (p *planner) readList() command    { return command{"LRANGE", p.pick(p.listKeys), "0", "-1"} }
func (p *planner) exists() command      { return slices.Concat(command{"EXISTS"}, p.stringKeys, p.listKeys) }
func (p *planner) set() command         { return command{"SET", p.pick(p.stringKeys), p.value()} }
func (p *planner) push() command        { return command{"RPUSH", p.pick(p.listKeys), p.value()} }
func (p *planner) addEntry() command {
	return command{"XADD", p.pick(p.streamKeys), "*", "f", p.value()}
}

func (p *planner) rename() command {
	return command{"RENAME", p.pick(p.stringKeys), p.pick(p.stringKeys)}
}

func (p *planner) deleteTwo() command {
	return command{"DEL", p.pick(p.stringKeys), p.pick(p.listKeys)}
}

func (p *planner) setTwo() command { return slices.Concat(command{"MSET"}, p.set()[1:], p.set()[1:]) }

func (p *planner) move() command {
	return command{"LMOVE", p.pick(p.listKeys), p.pick(p.listKeys), "LEFT", "RIGHT"}
}

func (p *planner) readStreams() command {
	return slices.Concat(command{"XREAD", "STREAMS"}, p.streamKeys, slices.Repeat(command{"0"}, len(p.streamKeys)))
}

func (p *planner) readLists() (commands []command) {
	for _, key := range p.listKeys {
		commands = append(commands, command{"LRANGE", key, "0", "-1"})
	}
	return commands
}

// value returns a value that no other write of the round has.
func (p *planner) value() string {
	p.values++
	return "v" + strconv.Itoa(p.values)
}

func (p *planner) oneIn(n int) bool          { return p.rng.IntN(n) == 0 }
func (p *planner) pick(keys []string) string { return keys[p.rng.IntN(len(keys))] }

func (p *planner) oneOf(choices ...func() command) command {
	return choices[p.rng.IntN(len(choices))]()
}

// some returns from one to most commands.
func (p *planner) some(most int, next func() command) (commands []command) {
	for range 1 + p.rng.IntN(most) {
		commands = append(commands, next())
	}
	return commands
}

// sample returns at least that many of the keys, in random order.
func (p *planner) sample(keys []string, least int) (chosen []string) {
	count := least + p.rng.IntN(len(keys)-least+1)
	for _, i := range p.rng.Perm(len(keys))[:count] {
		chosen = append(chosen, keys[i])
	}
	return chosen
}

func (p *planner) shuffled(commands []command) []command {
	p.rng.Shuffle(len(commands), func(i, j int) { commands[i], commands[j] = commands[j], commands[i] })
	return commands
}
