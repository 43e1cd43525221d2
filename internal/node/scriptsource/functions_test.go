package scriptsource

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/command"
)

// Calls of functions that have waited for one reading of the libraries share its result, also if it failed.
func TestFunctionsShareReadings(t *testing.T) {
	var f functions
	readings, asked := 0, clock.Boot()
	for call, want := range []int{1, 1, 2} {
		if call == 2 {
			asked = clock.Boot()
		}
		_, err := f.get(asked, func(command.Operation) command.Reply {
			readings++
			return command.ErrorReply(katakv.Errorf(katakv.CodeTryAgain, "no leader"))
		})
		if err == nil || readings != want {
			t.Errorf("call %d: got %v after %d readings, want an error after %d", call, err, readings, want)
		}
	}
}
