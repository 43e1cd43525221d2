package simcheck_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestLiveness(t *testing.T) {
	const s = time.Second
	begin := func() *simcheck.Liveness {
		l := simcheck.NewLiveness(3*s, 10*s)
		l.Healed(100*s, []katakv.ShardID{2, 1})
		return l
	}

	l := simcheck.NewLiveness(3*s, 10*s)
	checktest.WantError(t, l.Check(1000*s))       // faults have not stopped
	checktest.WantError(t, l.Accepted(1000*s, 1)) // nobody waits

	l = begin()
	checktest.WantError(t, l.Check(103*s))
	checktest.WantError(t, l.Accepted(103*s, 1))
	checktest.WantError(t, l.Accepted(200*s, 1)) // the first one counts
	checktest.WantError(t, l.Accepted(101*s, 2))
	checktest.WantError(t, l.Converged(101*s, 1)) // too early to count
	checktest.WantError(t, l.Check(200*s))
	l.Quiet(200 * s)
	checktest.WantError(t, l.Check(210*s))
	checktest.WantError(t, l.Converged(209*s, 1))
	if l.Done() {
		t.Error("done, but shard 2 has not converged")
	}
	checktest.WantError(t, l.Check(211*s), "3m31s", "s2 differ", "3m20s")
	checktest.WantError(t, l.Converged(212*s, 2), "3m32s", "s2 has equal replicas after 12s", "limit 10s")
	if !l.Done() {
		t.Error("not done")
	}

	l = begin()
	checktest.WantError(t, l.Accepted(101*s, 1))
	checktest.WantError(t, l.Check(104*s), "1m44s", "s2 acknowledged no write", "1m40s", "limit 3s")
	checktest.WantError(t, l.Accepted(104*s, 2), "1m44s", "s2 acknowledged a write after 4s")
}
