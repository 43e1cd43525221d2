package statetransfer

import (
	"testing"
	"time"
)

func TestStalls(t *testing.T) {
	for name, test := range map[string]struct {
		each func(a *attempts, now time.Duration, second uint32)
		want bool
	}{
		"it advances":  {func(a *attempts, now time.Duration, s uint32) { a.advance(now, s) }, false},
		"it hangs":     {func(a *attempts, now time.Duration, s uint32) { a.advance(min(now, time.Second), 1) }, true},
		"rate limit":   {func(a *attempts, _ time.Duration, _ uint32) { a.excuse(0, time.Minute) }, false},
		"it must wait": {func(a *attempts, now time.Duration, _ uint32) { a.excuse(now, 0); a.fail(now, true) }, false},
		"it keeps starting again": {func(a *attempts, now time.Duration, s uint32) {
			a.advance(now, s%4)
			if s%4 == 3 {
				a.fail(now, false)
			}
		}, true},
		"it starts again once": {func(a *attempts, now time.Duration, s uint32) {
			if s == 0 {
				a.advance(now, 1000)
				a.fail(now, false)
			}
			a.advance(now, s)
		}, false},
	} {
		var a attempts
		const seconds = 20
		for second := range uint32(seconds) {
			test.each(&a, time.Duration(second)*time.Second, second)
		}
		if got := a.isStalled(seconds*time.Second, true); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
