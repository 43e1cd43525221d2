package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// collectionClient is the only client that writes to its hash and its list. It sends several commands at a time and
// knows the reply that each must get, whichever node leads. After a write of unknown outcome it continues with new
// keys.
type collectionClient struct {
	cluster *Cluster
	rng     *rand.Rand
	number  int
	keys    int // number of key pairs used so far
	attempt int // replies to earlier attempts are ignored
	stopped bool

	db   uint8
	tag  string
	hash map[string]string
	list []string
}

const (
	// firstCollectionClient is the first client number of these clients. Others use other ranges.
	firstCollectionClient = 1 << 22
	collectionClients     = 3
	collectionsShare      = 0.5
	// maxHashFields is the largest number of fields in a hash. It is more than fit into the hash's own record.
	maxHashFields = 250
	// maxBatchCommands is the largest number of commands in a batch, maxCommandElements that of elements in a command.
	maxBatchCommands, maxCommandElements = 6, 60
	// rolledBack is a script that changes the list and fails. It also stands for its own reply.
	rolledBack = "for i = 1, 30 do redis.call('lpop', KEYS[1]) end redis.call('rpush', KEYS[1], 'x') error('undo')"
)

// newCollectionClients draws whether the run has clients that use hashes and lists, and starts them.
func newCollectionClients(c *Cluster) (all []*collectionClient) {
	if !c.runsLoad("collections", newRand(c.opts.Seed, "gathering"), collectionsShare) {
		return nil
	}
	for i := range collectionClients {
		g := &collectionClient{
			cluster: c, rng: newRand(c.opts.Seed, fmt.Sprintf("gathering %d", i)),
			number: firstCollectionClient + i,
		}
		g.useNewKeys()
		g.later()
		all = append(all, g)
	}
	return all
}

// useNewKeys switches to new keys.
func (g *collectionClient) useNewKeys() {
	g.keys++
	g.tag, g.db = fmt.Sprintf("{gathering:%d:%d}", g.number, g.keys), pick(g.rng, uint8(0), 0, 3)
	g.hash, g.list = make(map[string]string), nil
}

func (g *collectionClient) later() {
	g.cluster.after(between(g.rng, time.Millisecond, time.Second), kindClient, uint64(g.number), g.sendBatch)
}

// sendBatch sends random commands to a node and checks all replies.
func (g *collectionClient) sendBatch() {
	c := g.cluster
	if g.stopped {
		return
	}
	n := c.anyNode(g.rng)
	if n == nil {
		g.later()
		return
	}
	batch, wants := &router.Batch{}, []string{}
	for range 1 + g.rng.IntN(maxBatchCommands) {
		op, want := g.drawCommand()
		op.DB = g.db
		if g.rng.IntN(4) == 0 {
			script := command.New("eval", []byte(rolledBack), []byte("1"), []byte(g.tag+"list"))
			script.DB = g.db
			batch.Calls, wants = append(batch.Calls, router.Call{Operation: script}), append(wants, rolledBack)
		}
		batch.Calls, wants = append(batch.Calls, router.Call{Operation: op}), append(wants, want)
	}
	g.attempt++
	attempt := g.attempt
	c.after(maxPatience, kindClient, uint64(g.number), func() { g.giveUp(attempt) })
	n.submit(g.number, batch, func(calls []router.Call) {
		if attempt != g.attempt {
			return
		}
		for i := range calls {
			reply := &calls[i].Reply
			if reply.Kind == command.ReplyError && !wasExecuted(reply.Err) {
				g.giveUp(attempt)
				return
			}
			if wants[i] == rolledBack && reply.Kind == command.ReplyError {
				continue
			}
			if got := renderReply(reply); got != wants[i] {
				c.fail(fmt.Errorf("%.60q of database %d answers %.3000s by %+v, want %.3000s",
					calls[i].Operation.Args, g.db, got, calls[i].Served, wants[i]))
			}
		}
		g.attempt++
		g.later()
	})
}

// giveUp abandons the keys, whose contents are now uncertain.
func (g *collectionClient) giveUp(attempt int) {
	if attempt == g.attempt {
		g.attempt++
		g.useNewKeys()
		g.later()
	}
}

// drawCommand returns a command and the reply that it must get.
func (g *collectionClient) drawCommand() (op command.Operation, want string) {
	hash, list := []byte(g.tag+"hash"), []byte(g.tag+"list")
	field := func() string { return fmt.Sprintf("field %d", g.rng.IntN(maxHashFields)) }
	switch g.rng.IntN(12) {
	case 0, 1, 2:
		args, added := [][]byte{hash}, 0
		for range 1 + g.rng.IntN(maxCommandElements) {
			name, value := field(), fmt.Sprint("value ", g.rng.IntN(1000))
			if _, there := g.hash[name]; !there {
				added++
			}
			g.hash[name] = value
			args = append(args, []byte(name), []byte(value))
		}
		return command.New("hset", args...), fmt.Sprint(added)
	case 3:
		args, deleted := [][]byte{hash}, 0
		for range 1 + g.rng.IntN(maxCommandElements) {
			name := field()
			if _, there := g.hash[name]; there {
				deleted++
			}
			delete(g.hash, name)
			args = append(args, []byte(name))
		}
		return command.New("hdel", args...), fmt.Sprint(deleted)
	case 4, 5:
		all := []string{}
		for name, value := range g.hash {
			all = append(all, name+"="+value)
		}
		slices.Sort(all)
		return command.New("hgetall", hash), fmt.Sprint(all)
	case 6, 7, 8:
		args := [][]byte{list}
		for range 1 + g.rng.IntN(maxCommandElements) {
			g.list = append(g.list, fmt.Sprint("element ", g.rng.IntN(1000)))
			args = append(args, []byte(g.list[len(g.list)-1]))
		}
		return command.New("rpush", args...), fmt.Sprint(len(g.list))
	case 9:
		n := min(1+g.rng.IntN(maxCommandElements), len(g.list))
		popped := g.list[:n]
		if g.list = g.list[n:]; n == 0 {
			return command.New("lpop", list), "[]"
		}
		return command.New("lpop", list, fmt.Append(nil, n)), fmt.Sprint(popped)
	case 10:
		return command.New("lrange", list, []byte("0"), []byte("-1")), fmt.Sprint(g.list)
	}
	if g.rng.IntN(3) > 0 {
		return command.New("hlen", hash), fmt.Sprint(len(g.hash))
	}
	present := min(len(g.hash), 1) + min(len(g.list), 1)
	clear(g.hash)
	g.list = nil
	return command.New("del", hash, list), fmt.Sprint(present)
}

// renderReply formats a reply in the way of drawCommand.
func renderReply(r *command.Reply) string {
	switch r.Kind {
	case command.ReplyInt:
		return fmt.Sprint(r.Int)
	case command.ReplyError:
		return r.Err.Error()
	}
	all := []string{}
	for i := range r.Array {
		if text := string(r.Array[i].Bulk); r.Kind == command.ReplyMap && i%2 == 1 {
			all[len(all)-1] += "=" + text
		} else {
			all = append(all, text)
		}
	}
	if r.Kind == command.ReplyMap {
		slices.Sort(all)
	}
	return fmt.Sprint(all)
}
