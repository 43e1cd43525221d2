package kv_test

import (
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// visitCounter counts the keys that scans visit.
type visitCounter struct {
	engine.Reader
	visits int
}

func (c *visitCounter) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return c.Reader.Scan(span, func(key, value []byte) bool { c.visits++; return visit(key, value) })
}

func (c *visitCounter) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	return c.Reader.ScanDown(span, func(key, value []byte) bool { c.visits++; return visit(key, value) })
}

// A loop of pops takes linear time. It finds elements again that a rollback or a write has put back.
func TestPopsSkipWhatTheEntryHasRemoved(t *testing.T) {
	const members, pops = 3000, `for i = 1, 1000 do
		assert(redis.call('zpopmin', 'a')[1] + 0 == i and redis.call('zpopmax', 'a')[1] + 0 == 3001 - i)
	end `
	p, args := newPlace(t), []string{"a"}
	for i := 1; i <= members; i++ {
		args = append(args, strconv.Itoa(i), strconv.Itoa(i))
	}
	p.do(do("zadd", args...))
	counter := &visitCounter{Reader: p.e}
	_, replies := evaluate(t, kv.NewEvaluator(counter, p.m), p.m.Meta().Applied+1, p.clock,
		do("eval", pops+"error('rolled back')", "1", "a"),
		do("eval", pops+`redis.call('zadd', 'a', 5, 5, 2995, 2995)
			return redis.call('zpopmin', 'a')[1] .. ' ' .. redis.call('zpopmax', 'a')[1]`, "1", "a"))
	if replies[0].Kind != command.ReplyError || string(replies[1].Bulk) != "5 2995" {
		t.Errorf("got %v, then %q and %v", replies[0].Err, replies[1].Bulk, replies[1].Err)
	}
	if counter.visits > 20*4000 {
		t.Errorf("4,000 pops have visited %d parts", counter.visits)
	}
}
