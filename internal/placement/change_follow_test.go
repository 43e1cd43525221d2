package placement

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv"
)

func TestParseFollowed(t *testing.T) {
	for text, want := range map[string]string{
		"katakv://a:1":                "{[a:1]  false}",
		"katakvs://me@a:1,[::1]:7300": "{[a:1 [::1]:7300] me true}",
		"redis://a:1":                 "",
		"katakv://":                   "",
		"katakv://a":                  "",
		"katakv://:7300":              "",
		"katakv://a:1,":               "",
		"katakv://a:99999":            "",
		"katakv://me:secret@a:1":      "",
	} {
		got, err := ParseFollowed(text)
		if (err != nil) != (want == "") || err == nil && fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
}

func TestClusterThatFollowsNoMoreStaysClosed(t *testing.T) {
	m := &Map{Settings: Settings{Replicas: 1, MaxValueBytes: 1 << 20}}
	follows, err := (&SetFollow{Follow: "katakv://a:1"}).apply(m)
	if err != nil || !follows.Settings.Closed() {
		t.Fatalf("got %+v, %v", follows, err)
	}
	first, err := (&SetFollow{}).apply(follows)
	if err != nil || !first.Settings.ReadOnly {
		t.Errorf("got %+v, %v", first, err)
	}
}

// TestAClusterFollowsAnew checks that a cluster which has taken writes does not go on to follow where it was: it would
// replace what clients have written.
func TestAClusterFollowsAnew(t *testing.T) {
	m := &Map{Epoch: 5, Settings: Settings{Replicas: 1, MaxValueBytes: 1 << 20}}
	apply := func(s step) katakv.Epoch {
		t.Helper()
		next, err := s.apply(m)
		if err != nil {
			t.Fatal(err)
		}
		m = next
		m.Epoch++
		return m.Settings.FollowSince
	}
	since := apply(&SetFollow{Follow: "katakv://a:1"})
	for _, s := range []step{&SetFollow{}, &SetFollow{Follow: "katakv://a:1"}, &SetFollow{}} {
		if got := apply(s); got != since {
			t.Errorf("%v: it follows since %v, want %v: it was closed all the time", s, got, since)
		}
	}
	if got := apply(&SetReadOnly{}); got != 0 {
		t.Errorf("it takes writes, and follows since %v", got)
	}
	if got := apply(&SetFollow{Follow: "katakv://a:1"}); got == since || got == 0 {
		t.Errorf("after it took writes, it goes on from where it was")
	}
}

func TestResyncNeedsAStandby(t *testing.T) {
	const url = "katakv://a:1"
	resync := &SetFollow{Follow: url, Resync: true}
	m := &Map{Epoch: 7, Settings: Settings{Replicas: 1, MaxValueBytes: 1 << 20}}
	if _, err := resync.apply(m); err == nil {
		t.Error("a cluster that is not a standby is resynced")
	}
	m.Settings.Follow, m.Settings.FollowSince = url, 3
	next, err := resync.apply(m)
	if err != nil || next.Settings.FollowResync != m.Epoch || next.Settings.FollowSince != 3 {
		t.Fatalf("got %+v, %v", next, err)
	}
}
