package feed_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/ops/feed"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

// lagging answers strong reads from the leader's state, and others from an older one.
type lagging struct{ leader, replica *cluster }

func (l lagging) Ask(operations []command.Operation, level katakv.Consistency) []feed.Answer {
	if level == (katakv.Consistency{}) {
		return l.leader.Ask(operations, level)
	}
	return l.replica.Ask(operations, level)
}

// branch returns a cluster that has written some keys on timeline 1, and then others on a further one.
func branch(t *testing.T, id katakv.TimelineID, writes int) *cluster {
	c := newCluster(t, 1)
	c.store.StartTimeline(t, 1)
	c.run("SET", "common", "x")
	if id != 1 {
		c.store.StartTimeline(t, id)
	}
	for i := range writes {
		c.run("SET", fmt.Sprint("key", i), id.String())
	}
	return c
}

func (c *cluster) position() session.Position {
	c.t.Helper()
	var r feed.Reader
	if err := r.Begin(c, c.layout); err != nil {
		c.t.Fatal(err)
	}
	return r.Position
}

func TestReaderJudgesPositions(t *testing.T) {
	first := branch(t, 2, 20)
	position := first.position()
	old := maps.Clone(position) // as an old release has given it out
	for shard, place := range old {
		place.Timeline = 0
		old[shard] = place
	}
	if !position.HasTimelines() {
		t.Fatalf("%v has no timelines", position)
	}
	trimmed := branch(t, 3, 100)
	trimmed.store.KeepHistory(t)
	halfAway := branch(t, 2, 100)
	halfAway.store.KeepHistory(t)
	halfAway.lost = 3
	tryAgain := &katakv.Error{Code: katakv.CodeTryAgain}
	for _, test := range []struct {
		name     string
		position session.Position
		cluster  feed.Cluster
		want     error
	}{
		{"the same timeline", position, first, nil},
		{"a lagging replica", position, lagging{first, branch(t, 1, 0)}, nil},
		{"rolled back and idle", position, branch(t, 3, 0), feed.ErrAbandoned},
		{"rolled back and past the indexes", position, branch(t, 3, 100), feed.ErrAbandoned},
		{"rolled back and trimmed", position, trimmed, feed.ErrAbandoned},
		{"trimmed, and a shard is silent", position, halfAway, tryAgain},
		{"an old position", old, first, nil},
		{"an old position at a lagging replica", old, lagging{first, branch(t, 1, 0)}, nil},
		{"an old position beyond the log", old, branch(t, 3, 0), feed.ErrAbandoned},
	} {
		r := feed.Reader{Position: maps.Clone(test.position), Query: cdc.Query{Database: cdc.AllDatabases}}
		if _, err := r.Read(test.cluster, first.layout, 0); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, err, test.want)
		}
		if test.want != nil {
			continue
		}
		for i := range r.Pages {
			r.Advance(&r.Pages[i])
		}
		if !maps.Equal(r.Position, position) {
			t.Errorf("%s: the position becomes %v, want %v", test.name, r.Position, position)
		}
	}
}

// The stream's shard can come from a later snapshot than the other shards.
func TestStreamReportsAnAbandonedTimeline(t *testing.T) {
	c := branch(t, 3, 100)
	stored := cdc.FeedAppend{
		Key: []byte("changes"), Position: []byte(branch(t, 2, 20).position().Text(c.layout.Cluster)), KeepBytes: 1 << 20,
	}
	op := stored.Operation()
	c.store.Execute(&op)
	definitions := streamsOf(t, "changes")
	s := feed.NewStream(&definitions[0], definitions)
	c.settle(s)
	c.run("SET", "after", "x")
	c.settle(s)
	if got := c.entries("changes"); len(got) != 2 || !strings.Contains(got[0]["reason"], "rolled back") ||
		got[1]["key"] != "after" {
		t.Errorf("got %v", got)
	}
}
