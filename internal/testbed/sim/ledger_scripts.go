package sim

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/store/command"
)

// plannedFailure is the error of a script that fails after its writes.
const plannedFailure = "planned failure"

// ledgerScript returns a script that executes steps, each with one key and at most one further argument. It declares
// the keys of only the first steps. ending is Lua code that runs after the steps.
func ledgerScript(steps []check.Operation, declared int, ending string) command.Operation {
	const script = `local replies = {}
for i = 1, #ARGV, 3 do
	if ARGV[i+2] == '' then
		replies[#replies+1] = redis.call(ARGV[i], ARGV[i+1])
	else
		replies[#replies+1] = redis.call(ARGV[i], ARGV[i+1], ARGV[i+2])
	end
end
`
	args := []string{script + ending + " return replies", strconv.Itoa(declared)}
	for i := range steps[:declared] {
		args = append(args, steps[i].Keys[0])
	}
	for i := range steps {
		words := append(steps[i].Arguments(), "")
		args = append(args, steps[i].Kind.String(), words[0], words[1])
	}
	return commandOn("eval", args...)
}

// spreadScript returns a script on keys in several slots of one database, some of them undeclared.
func (b *bookkeeper) spreadScript(steps []check.Operation, ending string) command.Operation {
	op := ledgerScript(steps, pick(b.rng, len(steps), len(steps), 1), ending)
	op.DB = b.ledger.databases[steps[0].Keys[0]]
	return op
}

// failingScript appends to lists and then fails. The history has no such tokens, so nobody may read them.
func (b *bookkeeper) failingScript() {
	steps := b.drawSteps()
	if !b.ledger.inOneDatabase(steps) {
		b.next()
		return
	}
	op := b.spreadScript(steps, fmt.Sprintf("error(%q)", plannedFailure))
	b.start(&request{op: op, patience: maxPatience, done: func(a requestResult) {
		if err := a.reply.Err; a.outcome == katakv.OutcomeApplied &&
			(err == nil || !strings.Contains(err.Message, plannedFailure)) {
			b.cluster.fail(fmt.Errorf("a script that must fail answers %+v", a.reply))
		}
		b.next()
	}}, true)
}

// The queue's scripts number its jobs, and assert that lists, sorted sets and hashes agree with those numbers. A run on
// outdated data may fail them, but then its reply must not reach the client. Jobs are large enough to be stored in
// subkeys.
const (
	pushJobs = `for i = 1, 3 do
	local id = redis.call('incr', 'queue:pushed')
	redis.call('hset', 'queue:job:' .. id, 'id', id)
	local waiting = redis.call('rpush', KEYS[1], string.rep(' ', 700) .. id)
	assert(waiting + redis.call('zcard', KEYS[2]) == id, 'the queue has a wrong length')
end`
	popJobs = `for i = 1, 2 do
	local job = redis.call('lpop', KEYS[1])
	if not job then return end
	local id = tonumber(job)
	redis.call('zadd', KEYS[2], id, job)
	assert(redis.call('zrank', KEYS[2], job) == id - 1, 'a job is out of order')
	assert(redis.call('hdel', 'queue:job:' .. id, 'id') == 1, 'a job is missing')
end`
	countJobs = `local pushed = tonumber(redis.call('get', 'queue:pushed') or 0)
assert(#redis.call('lrange', KEYS[1], 0, -1) + redis.call('zcard', KEYS[2]) == pushed, 'jobs are lost')`
)

// useQueue runs one of the queue's scripts, or competes with them by a write to a single key.
func (b *bookkeeper) useQueue() {
	op := commandOn("eval", pick(b.rng, pushJobs, popJobs, countJobs), "2", "queue:waiting", "queue:done")
	if b.rng.IntN(4) == 0 {
		op = commandOn("expire", "queue:waiting", "1000000")
	}
	b.send(maxPatience, op, func(a requestResult) {
		if a.outcome == katakv.OutcomeApplied && a.reply.Kind == command.ReplyError {
			b.cluster.fail(fmt.Errorf("the queue over several slots answers: %w", a.reply.Err))
		}
		b.next()
	})
}
