package queries

import (
	"testing"

	"github.com/katakv/katakv/internal/base/clock"
)

type goneClient struct{}

func (goneClient) Gone() bool { return true }

// Otherwise thousands of queued searches would run for clients that have left, and keep their connections meanwhile.
func TestTimeInAQueueCountsTowardTheGrace(t *testing.T) {
	c := caller{Options{Client: goneClient{}, Queued: 2 * disconnectGrace}, t.Context(), clock.Monotonic()}
	if !c.canceled() {
		t.Error("the search runs for a client that has left")
	}
}
