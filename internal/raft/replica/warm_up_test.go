package replica

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/testbed/forgetful"
)

// coldLoader is an [engine.Loader] with nothing in memory.
type coldLoader struct{ engine.Reader }

func (l coldLoader) WaitsForDisk() bool     { return true }
func (l coldLoader) Loading() engine.Reader { return l.Reader }
func (l coldLoader) Cached() engine.Reader {
	return forgetful.Reader{Reader: l.Reader, Misses: func() bool { return true }}
}

// submitCold submits a request that leaves the core for a warm-up.
func (a *alone) submitCold(op command.Operation) *Request {
	a.t.Helper()
	a.cfg.Loader = coldLoader{a.cfg.Engine}
	r := a.submit(op)
	a.cfg.Loader = nil
	if !r.warming {
		a.t.Fatalf("%q has not left for a warm-up", op.Args)
	}
	return r
}

// A retry can overtake the first attempt of a blocking command during its warm-up. The client gets one element, in the
// place of the retry.
func TestARetryOvertakesAWarmUp(t *testing.T) {
	pop := idempotent(do("blpop", "q", "0"))
	first, retry := pop, pop
	first.Idempotent, retry.Idempotent = command.NodeIdempotent(2, 1), command.NodeIdempotent(2, 1).Repeated()
	for name, attempts := range map[string][2]command.Operation{
		"the client's id": {pop, pop},
		"a node's id":     {first, retry},
	} {
		overtake := func(t *testing.T) (a *alone, cold, again, other *Request) {
			a = newAlone(t)
			cold, again, other = a.submitCold(attempts[0]), a.submit(attempts[1]), a.submit(do("blpop", "q", "0"))
			return a, cold, again, other
		}
		push := func(a *alone) {
			a.submit(do("rpush", "q", "a", "b", "c"))
			a.sync()
		}
		t.Run(name+"/the first attempt gets the stored reply", func(t *testing.T) {
			a, cold, again, other := overtake(t)
			push(a)
			a.Submit(cold, &Output{})
			a.sync()
			a.expect(cold, "q a ")
			a.expect(again, "q a ")
			a.expect(other, "q b ")
			a.expectOneLeft("q")
		})
		t.Run(name+"/the first attempt takes the retry's place", func(t *testing.T) {
			a, cold, again, other := overtake(t)
			a.Submit(cold, &Output{})
			push(a)
			a.expect(cold, "q a ")
			a.expect(again, katakv.CodeTryAgain.String())
			a.expect(other, "q b ")
			a.expectOneLeft("q")
		})
		t.Run(name+"/a cancelled first attempt leaves the retry waiting", func(t *testing.T) {
			a, cold, again, other := overtake(t)
			a.Cancel(cold)
			var out Output
			a.Submit(cold, &out)
			if len(out.Completions) != 1 || out.Completions[0].Err == nil {
				t.Errorf("got %+v, want a refusal", out.Completions)
			}
			push(a)
			a.expect(again, "q a ")
			a.expect(other, "q b ")
			a.expectOneLeft("q")
		})
	}
}
