package simcheck_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestQuestions(t *testing.T) {
	var q simcheck.Questions
	checktest.WantError(t, q.Asked(1*time.Second, m1, 12, 1))
	checktest.WantError(t, q.Asked(2*time.Second, m1, 12, 5))
	checktest.WantError(t, q.Asked(3*time.Second, m1, 13, 4)) // what leaves at once leaves in any order
	checktest.WantError(t, q.Asked(4*time.Second, other, 12, 1))
	checktest.WantError(t, q.Asked(5*time.Second, m3, 12, 0))
	checktest.WantError(t, q.Asked(6*time.Second, m1, 12, 5), "s1/r11", "r12", "number 5")
	checktest.WantError(t, q.Asked(7*time.Second, m1, 12, 4), "number 4")
	if at, last := q.Last(m1, 12, 5); !last || at != 2*time.Second {
		t.Errorf("the last question: %v, %v", at, last)
	}
	if _, last := q.Last(m1, 12, 1); last {
		t.Error("an earlier question counts as the last")
	}
}
