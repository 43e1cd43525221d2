package logqueue

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// destination takes delay for each line, and then fails with err or records the line.
type destination struct {
	delay time.Duration
	err   error
	lines []string
}

func (d *destination) Write(line []byte) (int, error) {
	time.Sleep(d.delay) // virtual time
	if d.err != nil {
		return 0, d.err
	}
	d.lines = append(d.lines, strings.TrimSpace(string(line)))
	return len(line), nil
}

func (d *destination) want(t *testing.T, lines ...string) {
	t.Helper()
	if !slices.Equal(d.lines, lines) {
		t.Errorf("got %q, want %q", d.lines, lines)
	}
}

func notice(dropped uint64) []byte { return fmt.Append(nil, "dropped ", dropped) }

func TestHealthyDestinationNeedsNoFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{delay: 10 * time.Microsecond}
		fmt.Fprint(New(d, notice), "about to crash")
		d.want(t, "about to crash")
	})
}

func TestStalledDestinationGetsTheNewestLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{delay: time.Minute}
		w, start := New(d, notice), time.Now()
		for i := range 10 {
			fmt.Fprintf(w, "%*d", maxQueuedBytes/2, i)
		}
		w.Flush()
		if got, want := time.Since(start), maxWaitPerSecond+flushTimeout; got != want {
			t.Errorf("waited %v, want %v", got, want)
		}
		time.Sleep(time.Hour)
		w.Flush()
		d.want(t, "0", "dropped 7", "8", "9")
	})
}

func TestSlowDestinationDoesNotThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{delay: time.Millisecond}
		w, start := New(d, notice), time.Now()
		for i := range 500 {
			fmt.Fprint(w, i)
		}
		if got := time.Since(start); got > maxWaitPerSecond {
			t.Errorf("waited %v, want at most %v", got, maxWaitPerSecond)
		}
		if w.Flush(); len(d.lines) != 500 {
			t.Errorf("got %d lines, want 500", len(d.lines))
		}
	})
}

func TestFailedWritesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{}
		w := New(d, notice)
		for i, err := range []error{nil, io.ErrClosedPipe, io.ErrClosedPipe, nil, nil} {
			d.err = err
			fmt.Fprint(w, i)
		}
		d.want(t, "0", "dropped 2", "3", "4")
	})
}
