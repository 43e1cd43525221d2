package tour

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

const (
	// minWrites is how many writes must succeed before and after the leader is killed.
	minWrites = 40
	// stripGrain is the shortest time that one character of the outage's timeline stands for: that of a write or two.
	// maxStrip limits the timeline's width.
	stripGrain = 10 * time.Millisecond
	maxStrip   = 70
)

// kill is the tour step that demonstrates failover. It kills the leader of a key's shard while a client writes through
// another node, shows how long writes were unavailable, and checks that no acknowledged write is lost. It then restarts
// the killed node for the later steps.
func (t *tour) kill(ctx context.Context) ([]Fact, error) {
	a, err := t.find(ctx, func(a *keyLocation) bool { return a.leader != 0 && a.leader < cutNode })
	if err != nil {
		return nil, err
	}
	victim, witness := t.node(a.leader), t.cluster.Nodes[2-a.leader] // nodes 1 and 2, which no proxy delays
	t.screen.text("%v leads the shard of %s. A client writes to that shard, one key after another, through n%d. "+
		"Meanwhile %v gets kill -9, so it cannot announce that it stops.", a.leader, a.key, witness.ID, a.leader)
	w := startWriter(witness.Plain, a.key, failoverTimeout)
	defer w.halt()
	if err := w.progress(ctx, minWrites); err != nil {
		return nil, err
	}
	struck := clock.Monotonic()
	if err := victim.Kill(); err != nil {
		return nil, err
	}
	elected := make(chan newLeader, 1)
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { elected <- t.awaitNewLeader(watching, witness, a) }()
	if err := w.progress(ctx, minWrites); err != nil {
		return nil, err
	}
	attempts := w.halt()
	next := <-elected
	o := newOutage(attempts, struck)
	t.showOutage(o, a, next, struck)

	missing, err := countLost(ctx, witness.Plain, attempts)
	if err != nil {
		return nil, err
	}
	t.screen.text("Of %d writes, %d were acknowledged; %d of these are lost. %d got no reply in time, so the client "+
		"does not know their outcome. With a request id it could safely send them again.",
		len(attempts), o.acked, missing, len(attempts)-o.acked)
	back := clock.Monotonic()
	if err := victim.Start(); err != nil {
		return nil, err
	}
	if err := victim.WaitReady(ctx); err != nil {
		return nil, err
	}
	t.screen.text("%v was started again, and took part again after %s. What it had missed it gets from the others.",
		a.leader,
		milliseconds(clock.Monotonic()-back))
	return []Fact{
		{What: "no writes to the killed leader's shard for", Value: milliseconds(o.gap())},
		{What: "acknowledged writes", Value: fmt.Sprint(o.acked)},
		{What: "of which lost", Value: fmt.Sprint(missing)},
	}, nil
}

// newLeader is the next leader, and when the tour first saw it.
type newLeader struct {
	leader katakv.NodeID
	at     time.Duration
}

// awaitNewLeader polls n until the shard of before.key has a leader other than before.leader, and returns that leader
// and when it was seen. It returns the zero value if ctx ends first.
func (t *tour) awaitNewLeader(ctx context.Context, n *localcluster.Node, before keyLocation) newLeader {
	for {
		if view, err := t.view(ctx, n); err == nil {
			if now := locate(view, before.key); now.leader != before.leader && now.leader != 0 {
				return newLeader{now.leader, clock.Monotonic()}
			}
		}
		if clock.Sleep(ctx, pollPause) != nil {
			return newLeader{}
		}
	}
}

// outage is the longest time without a successful write around or after a fault.
type outage struct {
	attempts           []attempt
	acked              int
	lastWrite, resumed time.Duration // the last success before the gap, and the first one after it
}

// newOutage counts the acknowledged writes, and finds the longest gap between two of them that ends after the fault.
// struck is the monotonic time of the fault. Gaps that ended earlier cannot be its effect.
func newOutage(attempts []attempt, struck time.Duration) *outage {
	o := &outage{attempts: attempts}
	last := time.Duration(0)
	for _, a := range attempts {
		if a.err != nil {
			continue
		}
		if o.acked++; last != 0 && a.ended >= struck && a.ended-last > o.gap() {
			o.lastWrite, o.resumed = last, a.ended
		}
		last = a.ended
	}
	return o
}

func (o *outage) gap() time.Duration { return o.resumed - o.lastWrite }

// strip draws the time between from and to as a timeline of width characters. A character is a full block if a write
// succeeded in its interval, and a dot otherwise, so the outage appears as a run of dots.
func (o *outage) strip(from, to time.Duration, width int) string {
	row := make([]rune, width)
	for i := range row {
		row[i] = '·'
	}
	for _, a := range o.attempts {
		if a.err == nil && a.ended >= from && a.ended < to {
			row[int(int64(width)*int64(a.ended-from)/int64(to-from))] = '█'
		}
	}
	return string(row)
}

// showOutage shows a failover on the screen: a timeline of successful writes with a mark at the kill, and a table of
// events with their times relative to the kill. struck is the monotonic time of the kill.
func (t *tour) showOutage(o *outage, a keyLocation, next newLeader, struck time.Duration) {
	// The timeline has a margin on both sides, to show the normal writes before and after the gap.
	edge := max(o.gap()/3, 50*time.Millisecond)
	from, to := min(o.lastWrite, struck)-edge, o.resumed+edge
	width := min(int((to-from)/stripGrain)+2, t.screen.columns()-10, maxStrip)
	row := []rune(o.strip(from, to, width))
	mark := min(int(int64(width)*int64(struck-from)/int64(to-from)), width-1)
	t.screen.line("writes  %s%s%s", t.screen.paint(accent, string(row[:mark])), t.screen.paint(alarm, "┃"),
		t.screen.paint(accent, string(row[mark+1:])))
	t.screen.line("        %s%s",
		strings.Repeat(" ", mark), t.screen.paint(alarm, fmt.Sprintf("kill -9 n%d", a.leader)))
	t.screen.blankLine()
	events := []event{
		{o.lastWrite, plain, "the last write that the old leader acknowledges"},
		{struck, alarm, fmt.Sprintf("kill -9 of %v", a.leader)},
		{o.resumed, accent, fmt.Sprintf("writes go on, after %s without", milliseconds(o.gap()))},
	}
	if next.leader != 0 {
		events = append(events,
			event{next.at, plain, fmt.Sprintf("%v is seen to lead: elected by a majority, with nobody's help",
				next.leader)})
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	rows := make([][]cell, len(events))
	for i, e := range events {
		rows[i] = []cell{
			{fmt.Sprintf("%+6.0f ms", float64(e.at-struck)/float64(time.Millisecond)), e.look},
			{e.text, e.look},
		}
	}
	t.screen.table(rows)
}

// event is a line in the list of an outage's events.
type event struct {
	at   time.Duration
	look style
	text string
}
