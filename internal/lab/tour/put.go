package tour

import (
	"context"
	"fmt"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/journey"
)

// alice is the first value of the example key.
const alice = `{"name":"Alice"}`

// puts is the number of writes that are timed.
const puts = 100

// put is the tour step that follows one write. It shows the request trace of a SET that is forwarded to the leader, and
// then measures the median latency of more writes.
func (t *tour) put(ctx context.Context) ([]Fact, error) {
	a, err := t.find(ctx, func(a *keyLocation) bool { return a.leader != 0 })
	if err != nil {
		return nil, err
	}
	// Node ids start at 1, so this is the node after the leader, which has to forward the write.
	asked := t.cluster.Nodes[int(a.leader)%len(t.cluster.Nodes)]
	conn, err := client.Dial(ctx, asked.Plain, client.Options{})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if _, err := conn.Do(ctx, "SET", a.key, alice); err != nil { // warms up connections and caches
		return nil, err
	}
	_, report, err := t.options.Follow(ctx, conn, "SET", a.key, alice)
	if err != nil {
		return nil, err
	}
	t.screen.text("PUT %s %s goes to n%d, which does not lead the key's shard and forwards it to %v. The leader and "+
		"the followers write their logs in parallel. The times on the left count from the arrival of the command.",
		a.key, alice, asked.ID, a.leader)
	t.screen.block(journey.Timeline(report))

	times := make([]time.Duration, puts)
	for i := range times {
		began := clock.Monotonic()
		if _, err := conn.Do(ctx, "SET", a.key, alice); err != nil {
			return nil, err
		}
		times[i] = clock.Monotonic() - began
	}
	t.screen.text("The median of %d more writes, one after another, is %s. Disks take nearly all of that time: a "+
		"write is acknowledged only when a majority has called fdatasync.", puts, milliseconds(median(times)))
	return []Fact{
		{What: "from the command to its answer", Value: milliseconds(timeOf(report, journey.Answered))},
		{What: "of which until a majority had it on disk", Value: milliseconds(timeOf(report, journey.Quorum))},
		{What: fmt.Sprintf("median of %d more", puts), Value: milliseconds(median(times))},
	}, nil
}

// timeOf returns the time of the last step of a kind in a request trace, or zero if there is none.
func timeOf(report journey.Report, kind journey.Kind) time.Duration {
	last := time.Duration(0)
	for i := range report.Steps {
		if report.Steps[i].Kind == kind {
			last = report.Steps[i].At
		}
	}
	return last
}
