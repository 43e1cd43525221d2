package localcluster

import (
	"testing"
	"testing/fstest"
	"testing/synctest"
)

func TestPauseFailsIfTheProcessDoesNotStop(t *testing.T) {
	for state, stops := range map[string]bool{"T (stopped)": true, "D (disk sleep)": false} {
		synctest.Test(t, func(t *testing.T) {
			proc := fstest.MapFS{"7/task/7/status": {Data: []byte("Name:\tkatakv\nState:\t" + state + "\n")}}
			if err := awaitStop(proc, 7); (err == nil) != stops {
				t.Errorf("state %s: got error %v", state, err)
			}
		})
	}
}
