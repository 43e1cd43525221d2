package sim

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// firstWorker is the first client number of the workers. Others use other ranges.
	firstWorker  = 1 << 27
	workersShare = 0.5
	workers      = 4
	// largeOneIn: one value in so many is too large to be remembered as a reply.
	largeOneIn = 6
)

// worker is a client that takes jobs from queues, and keeps something in a key of its own. When the leader of its shard
// is lost, its node sends whole pipelines again. Nobody else writes the key, so the worker knows each answer.
type worker struct {
	loadClient
	key    string
	keys   int
	tokens int
	// value is what the key holds; nil: nothing.
	value *string
}

// newWorkers starts workers in a share of the plans.
func newWorkers(c *Cluster) *load {
	rng, l := newRand(c.opts.Seed, "workers"), &load{cluster: c}
	if c.runsLoad("workers", rng, workersShare) {
		for i := range workers {
			w := &worker{loadClient: newLoadClient(l, firstWorker+i, pick(rng, uint8(0), 0, 3))}
			w.takeNewKey()
			w.repeat(w.work)
		}
	}
	return l
}

// takeNewKey is called when it is unknown what the old key holds.
func (w *worker) takeNewKey() {
	w.keys++
	w.key, w.value = fmt.Sprintf("worker:%d:%d", w.number-firstWorker, w.keys), nil
}

// work sends a pipeline, and compares the replies up to the first one that is in doubt.
func (w *worker) work() {
	n := w.cluster.anyNode(w.rng)
	if n == nil {
		w.next()
		return
	}
	b := &router.Batch{Calls: make([]router.Call, 1+w.rng.IntN(4)), RetryWrites: true}
	want := make([]string, len(b.Calls))
	for i := range b.Calls {
		b.Calls[i].Operation, want[i] = w.draw()
		b.Calls[i].Operation.DB = w.db
	}
	answered := false
	b.Client = patientClient{&answered}
	end := func() {
		answered = true
		w.next()
	}
	w.cluster.after(maxPatience, kindClient, uint64(w.number), func() {
		if !answered {
			w.takeNewKey()
			end()
		}
	})
	n.submit(w.number, b, func(calls []router.Call) {
		if answered {
			return
		}
		for i := range calls {
			got := &calls[i].Reply
			if got.Kind == command.ReplyError && !wasExecuted(got.Err) {
				w.takeNewKey()
				break
			}
			if answer := brief(got); answer != want[i] {
				w.cluster.fail(fmt.Errorf("command %d of a worker's pipeline, %.100q, is answered %.100s, want %.100s",
					i, calls[i].Operation.Args, answer, want[i]))
			}
		}
		end()
	})
}

// patientClient waits for its batch until it is answered, or the client has given up.
type patientClient struct{ answered *bool }

// Gone implements [router.Client].
func (c patientClient) Gone() bool { return *c.answered }

// draw returns a command on the worker's key and its reply, as brief writes it. Some change nothing, and would change
// something if they were executed again after those behind them.
func (w *worker) draw() (op command.Operation, want string) {
	old, key := w.value, []byte(w.key)
	w.tokens++
	next := strconv.Itoa(w.tokens)
	if w.rng.IntN(largeOneIn) == 0 {
		next += strings.Repeat("x", katakv.MaxRememberedReplyBytes)
	}
	was := "nothing"
	if old != nil {
		was = *old
	}
	switch w.rng.IntN(7) {
	case 0:
		w.value = nil
		return command.New("del", key), count(old != nil)
	case 1:
		w.value = nil
		return command.New("getdel", key), was
	case 2:
		w.value = &next
		return command.New("set", key, []byte(next), []byte("get")), was
	case 3:
		if old == nil {
			w.value = &next
		}
		return command.New("setnx", key, []byte(next)), count(old == nil)
	case 4:
		script := "return redis.call('get', KEYS[1])"
		return command.New("eval", []byte(script), []byte("1"), key), was
	case 5:
		op = command.New("append", key, []byte(next))
		if old != nil {
			next = *old + next
		}
		w.value = &next
		return op, strconv.Itoa(len(next))
	default:
		w.value = &next
		return command.New("set", key, []byte(next)), "OK"
	}
}

func count(yes bool) string {
	if yes {
		return "1"
	}
	return "0"
}

// brief returns a reply as text.
func brief(r *command.Reply) string {
	switch r.Kind {
	case command.ReplyOK:
		return "OK"
	case command.ReplyInt:
		return strconv.FormatInt(r.Int, 10)
	case command.ReplyBulk:
		return string(r.Bulk)
	case command.ReplyError:
		return r.Err.Message
	}
	return "nothing"
}
