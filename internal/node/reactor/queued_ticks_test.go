package reactor

import (
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/raft/core"
)

func TestOnlyTheLatestQueuedTicksAreDelivered(t *testing.T) {
	var events []Event
	var got []int
	for i := range 30 {
		events = append(events, Event{tick: i%10 != 0, Do: func(*core.Core) error { got = append(got, i); return nil }})
	}
	if err := deliverAll(nil, events); err != nil || !slices.Equal(got, []int{0, 10, 20, 28, 29}) {
		t.Errorf("got events %v, %v", got, err)
	}
}
