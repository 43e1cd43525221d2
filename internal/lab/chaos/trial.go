package chaos

import (
	"context"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/placement"
)

// trialShards is the number of slot ranges from which a trial takes its keys, so that clients do not all use the same
// few.
const trialShards = 4

// Trial runs the clients of a scenario on a store that the caller starts, disturbs and ends: any store that knows the
// commands, at one address. Tests use it with other stores that are known to lose writes, to see that the checkers find
// that. The methods are called from one goroutine.
type Trial struct {
	addr     string
	workload *clients
}

// Judgement is the result of a trial.
type Judgement struct {
	// Violations are the errors that the checkers found.
	Violations []string
	// Applied, Refused, Unknown and Checked are as in Result.
	Applied, Refused, Unknown, Checked int
	// Groups is the number of groups of keys that were checked, NotLinear the number of those that are not
	// linearizable.
	Groups, NotLinear int
	// Acknowledged is the number of acknowledged writes to counters and logs, Lost the number of those that were
	// missing at the end.
	Acknowledged, Lost int
}

// StartTrial starts the chaos test clients, without any faults, on a Redis-compatible store at addr that the caller
// runs and disturbs. They work until Stop. It uses the options Clients, Rate and Seed.
func StartTrial(addr string, o Options) *Trial {
	o.fill()
	// The store need not have shards. These slot ranges only determine how many keys the clients use.
	var shards []shardSlots
	for i, slots := range slot.Split(trialShards) {
		shards = append(shards, shardSlots{id: katakv.ShardID(i + 1), slots: slots})
	}
	w := newClients(&clientsConfig{
		addresses: []placement.Addresses{{Plain: addr}}, shards: shards, clients: o.Clients, rate: o.Rate, seed: o.Seed,
		tally: newTally(), otherStore: true,
	})
	w.start()
	return &Trial{addr: addr, workload: w}
}

// Stop waits until every client has its last reply or has given up. It may be called more than once.
func (t *Trial) Stop() { t.workload.halt() }

// Judge ends a trial, a run of the chaos test clients on a store that the caller controls. It stops the clients, reads
// all keys as soon as the store answers, and runs the checkers. It also counts the acknowledged writes that the store
// has lost. It returns an error if the keys could not be read before ctx ended.
func (t *Trial) Judge(ctx context.Context) (*Judgement, error) {
	t.Stop()
	w, tally := t.workload, t.workload.tally
	seen := w.observations()
	read, err := readThrough(ctx, t.addr, keysOf(seen.history), finalClient)
	if err != nil {
		return nil, err
	}
	final, err := readThrough(ctx, t.addr, keysOfStreams(w.streams), finalClient)
	if err != nil {
		return nil, err
	}
	r := &Result{}
	seen.history, seen.finals = append(seen.history, read...), []check.History{final}
	checkObservations(r, seen, tally)
	j := &Judgement{
		Violations: tally.violations(), Checked: r.Checked, Groups: len(r.verdict.Groups),
		Applied: tally.outcome(katakv.OutcomeApplied), Refused: tally.outcome(katakv.OutcomeNotApplied),
		Unknown: tally.outcome(katakv.OutcomeUnknown),
	}
	for _, g := range r.verdict.Offending() {
		if g.Result == check.NotLinear {
			j.NotLinear++
		}
	}
	for i, s := range w.streams {
		acknowledged, lost := s.countLost(final[i].Reply.Bulk)
		j.Acknowledged += acknowledged
		j.Lost += lost
	}
	return j, nil
}

// countLost returns how many writes to the stream's counter or append log were acknowledged, and how many of these are
// missing from its final value. INCR and APPEND reply with the count or length that the key has reached, so a write
// counts as lost if its reply exceeds the final count or length.
func (s *stream) countLost(value string) (acknowledged, lost int) {
	left := int64(len(value))
	if s.Kind == check.IncrBy {
		left, _ = strconv.ParseInt(value, 10, 64) // zero if the value is no number
	}
	for i := range s.History {
		op := &s.History[i]
		if op.Outcome != katakv.OutcomeApplied {
			continue
		}
		acknowledged++
		if op.Reply.Int > left {
			lost++
		}
	}
	return acknowledged, lost
}
