package node

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// TestOvertakenStepsAreNoNews logs steps that failed: an operator hears of those after which something is wrong, not of one that another change
// has made needless.
func TestOvertakenStepsAreNoNews(t *testing.T) {
	for _, tt := range []struct {
		err  error
		told bool
	}{
		{fmt.Errorf("%w: at epoch 8", placement.ErrOvertaken), false},
		{placement.ErrNoChange, true},
	} {
		var log bytes.Buffer
		n := &Node{cfg: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
		e := reactor.Propose(placement.Change{SetMoves: &placement.SetMoves{}})
		e.Batch.Calls[0].Reply = command.ErrorReply(new(placement.Map).Refusal(tt.err))
		n.logTask(&e)
		if told := strings.Contains(log.String(), "level=WARN"); told != tt.told {
			t.Errorf("%v: logged %q", tt.err, log.String())
		}
	}
}
