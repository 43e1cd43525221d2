package kv_test

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// doAtLevel executes an operation in an entry, by a leader that knows of a feature level.
func (p *place) doAtLevel(level katakv.FeatureLevel, op command.Operation) *command.Reply {
	p.t.Helper()
	e := kv.NewEvaluator(p.e, p.m)
	e.Settings().FeatureLevel = level
	data, replies := evaluate(p.t, e, p.m.Meta().Applied+1, p.clock, op)
	applyEntry(p.t, p.w, p.m, data)
	return &replies[0]
}

// prepareScript prepares a participant that sets the key a to 0, and then to 1 in a script that first runs prefix. It
// returns the value that the script's reply promises.
func (p *place) prepareScript(level katakv.FeatureLevel, prefix string) (promised string) {
	p.t.Helper()
	script := do("eval", prefix+" return redis.call('incr', KEYS[1])", "1", "a")
	reply := p.doAtLevel(level, participantOf(attempt(1), "a", set("a", "0"), script).Operation())
	answer, err := txn.DecodeParticipantAnswer(reply)
	if err != nil || answer.Outcome != txn.ParticipantLogged {
		p.t.Fatalf("%s at level %d: got %s, %v", prefix, level, text(*reply), err)
	}
	if answer.Replies[1].Int == 1 {
		return `"1"`
	}
	return `"0"`
}

func (p *place) commitAtLevel(level katakv.FeatureLevel) {
	p.t.Helper()
	p.doAtLevel(level, txn.StepOf(attempt(1), slot.Of([]byte("a")), txn.StepCommit))
}

// firstMarkedLevel is the level from which a stored participant has a mark of its level.
const firstMarkedLevel katakv.FeatureLevel = 12

// levelSensitive is Lua code that ends its script at some feature levels only.
var levelSensitive = []string{
	"redis.call('info', 'memory')",
	"assert(redis.call('info', 'replication') ~= '')",
	"os.clock()",
	"server.call('ping')",
	"if redis.pcall('bf.reserve', '{a}filter', 0.1, 10, 4).err then return end",
}

// The level may rise before a participant is applied, or a new leader may not know yet that it has risen.
func TestScriptIsAppliedAtTheLevelOfItsTrial(t *testing.T) {
	for _, code := range levelSensitive {
		for trial := firstMarkedLevel; trial <= katakv.MaxFeatureLevel; trial++ {
			for _, commit := range []katakv.FeatureLevel{katakv.MinFeatureLevel, katakv.MaxFeatureLevel} {
				p := newPlace(t)
				promised := p.prepareScript(trial, code)
				p.commitAtLevel(commit)
				p.want(fmt.Sprintf("%s, prepared at %d and committed at %d", code, trial, commit), promised, get("a"))
			}
		}
	}
}

func TestScriptIsAppliedInTheRoleOfItsTrial(t *testing.T) {
	p := newPlace(t)
	p.prepareScript(katakv.MaxFeatureLevel, "assert(redis.call('info'):find('role:master'))")
	p.m.Standby = true
	p.commitAtLevel(katakv.MaxFeatureLevel)
	p.want("after a demotion", `"1"`, get("a"))
}

// subscribersPerByte has so many subscribers for each byte of a channel's name.
type subscribersPerByte struct {
	command.Subscriptions
	count int
}

func (s subscribersPerByte) CountSubscribers(channel []byte, _ bool, _ *command.MatchBudget) int {
	return s.count * len(channel)
}

func TestScriptIsAppliedWithTheReceiversOfItsTrial(t *testing.T) {
	const code = "assert(redis.call('publish', 'x', '') == %d and redis.call('publish', 'xy', '') == %d)"
	for level, script := range map[katakv.FeatureLevel]string{
		feature.RecordedReceivers - 1: fmt.Sprintf(code, 1, 1),
		feature.RecordedReceivers:     fmt.Sprintf(code, 200, 400),
	} {
		p := newPlace(t)
		p.m.Subscribers = subscribersPerByte{count: 200}
		p.prepareScript(level, script)
		p.m.Subscribers = subscribersPerByte{}
		p.commitAtLevel(katakv.MaxFeatureLevel)
		p.want(fmt.Sprint("prepared at ", level), `"1"`, get("a"))
	}
}

// Releases up to 0.9.0 only stored that the level was at least 12.
func TestScriptOfAnEarlierReleaseIsAppliedAtTheLevelOfItsTrial(t *testing.T) {
	const lastLevel = 16
	key := locks.TransactionKey(locks.SubPrepared, slot.Of([]byte("a")), attempt(1))
	for _, code := range levelSensitive {
		for trial := firstMarkedLevel; trial <= lastLevel; trial++ {
			p := newPlace(t)
			promised := p.prepareScript(trial, code)
			data, err := p.e.Get(key)
			must(t, err)
			logged, err := locks.DecodePrepared(key, data)
			must(t, err)
			op, _, err := logged.Participant()
			must(t, err)
			logged.Levels = locks.Levels{Oldest: firstMarkedLevel, Newest: lastLevel}
			batch := p.e.NewBatch()
			batch.Set(key, logged.Encode(op))
			must(t, p.e.Commit(batch))

			p.commitAtLevel(katakv.MaxFeatureLevel)
			p.want(fmt.Sprintf("%s, prepared at %d", code, trial), promised, get("a"))
		}
	}
}
