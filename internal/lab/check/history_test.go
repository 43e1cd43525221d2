package check_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/checktest"
)

func TestOperationIsReadable(t *testing.T) {
	for _, line := range []string{
		`c1 0s..5ms SET "k" "v" NX GET -> nil`,
		`c2 1ms.. MSET "a" "1" "b" "2" -> ?`,
		`c3 1ms..2ms INCRBY "a" 3 -> not applied`,
		`c4 1ms..2ms CAS "a" "1" "2" -> 1`,
	} {
		plain := strings.NewReplacer(`"`, "", "c", "", "0s", "0", "ms", "", ".. ", "..0 ", "not applied", "refused").Replace(line)
		op, err := checktest.ParseOperation(plain)
		if err != nil || op.String() != line {
			t.Errorf("%s: got %q, %v, want %q", plain, op.String(), err, line)
		}
	}
}
