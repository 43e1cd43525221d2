package refusals

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

func newRecorder() (*Recorder, *time.Duration) {
	r, now := New(), new(time.Duration)
	r.now = func() time.Duration { return *now }
	return r, now
}

func TestMessages(t *testing.T) {
	for err, want := range map[*katakv.Error]string{
		command.ErrNoKey:   "",
		command.ErrTooLong: "raise that setting",
		katakv.Errorf(katakv.CodeTryAgain, "s1 was split"):            "",
		katakv.Exhaustedf("no\r\nroom"):                               "no  room",
		katakv.Errorf(katakv.CodeFull, "secret of a script"):          "raise maxmemory",
		katakv.Errorf(katakv.CodeTooLarge, `hash "secret" is larger`): "split it",
	} {
		r := New()
		r.Record("get", "", err)
		got := fmt.Sprint(r.Recent())
		if (got == "[]") != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%q: got %s, want %q", err, got, want)
		}
	}
}

func TestEachLimitIsLoggedOncePerInterval(t *testing.T) {
	r, now := newRecorder()
	for round := 1; round <= 2; round++ {
		for size := range 1000 {
			r.Record("set", "", command.ValueTooLarge(size, 1))
			r.Record("set", "", command.ErrTooLong)
		}
		if len(r.lines) != 2*round || r.Counts()["set"] != uint64(2000*round) || len(r.Recent()) != 2 {
			t.Errorf("round %d: got %d lines, %v and %v", round, len(r.lines), r.Counts(), r.Recent())
		}
		*now += logInterval
	}
	if *now += recentDuration; len(r.Recent()) != 0 {
		t.Errorf("old refusals are still reported: %v", r.Recent())
	}
}

// Nothing reads the log lines here, as if the log had stalled.
func TestKindsAreBounded(t *testing.T) {
	r, now := newRecorder()
	for i := range 2 * maxKinds {
		r.Record(fmt.Sprint(i), "", command.ErrTooLong)
	}
	if len(r.Recent()) != maxKinds || r.Counts()[fmt.Sprint(maxKinds)] != 1 {
		t.Errorf("got %d kinds and %v", len(r.Recent()), r.Counts())
	}
	*now += logInterval
	r.Record("new", "", command.ErrTooLong)
	if got := r.Recent()[0].Command; got != "new" {
		t.Errorf("got %s first, want the new kind", got)
	}
}
