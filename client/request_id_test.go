package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/requestid"
)

// sentID returns the request id of a command that a scripted node has seen, with its sequence and number.
func sentID(t *testing.T, seen string) (id, sequence string, number uint64) {
	t.Helper()
	_, rest, _ := strings.Cut(seen, "KATA ONCE ")
	id, _, _ = strings.Cut(rest, " ")
	name, number, ok := requestid.Parse([]byte(id))
	if !ok {
		t.Fatalf("%q has no id of a sequence", seen)
	}
	return id, string(name), number
}

func TestReleaseOfRequestIDs(t *testing.T) {
	const (
		incr   = "INCR k"
		script = "EVAL source 1 k"
	)
	for _, tt := range []struct {
		name, command string
		answers       []string // the last one repeats
		// released: the next write continues the sequence. sameID: the error has the id that was sent.
		released, sameID bool
	}{
		{"applied", incr, []string{":1\r\n"}, true, false},
		{"applied after doubt", incr, []string{hangUp, ":1\r\n"}, true, false},
		{"refused", incr, []string{"-OOM full\r\n"}, true, false},
		{"refused until the deadline", incr, []string{"-TRYAGAIN busy\r\n"}, true, false},
		{"unknown until the deadline", incr, []string{"-UNKNOWN lost\r\n"}, false, true},
		{"refused after doubt", incr, []string{hangUp, "-NOPERM no\r\n"}, false, true},
		{"missing script", script, []string{"-NOSCRIPT no\r\n"}, true, false},
		{"error of a script", script, []string{"-MINE no\r\n"}, true, true},
		{"error of a script that looks like a refusal", script, []string{"-ERR no\r\n"}, true, true},
		{"script refused until the deadline", script, []string{"-TRYAGAIN busy\r\n"}, false, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := startInMemory(t, 1, false)
				c := f.open(nil)
				attempts := 0
				f.on(func(_ int, command string) string {
					if !strings.HasPrefix(command, "KATA ONCE") {
						return ""
					}
					attempts++
					return tt.answers[min(attempts, len(tt.answers))-1]
				})
				var args []any
				for word := range strings.FieldsSeq(tt.command) {
					args = append(args, word)
				}
				_, err := c.Do(context.WithoutCancel(t.Context()), args...)
				id, sequence, _ := sentID(t, f.take()[0])
				var failure *client.Error
				if errors.As(err, &failure) && (failure.RequestID == "" || (failure.RequestID == id) != tt.sameID) {
					t.Errorf("sent %q, and the error has %q", id, failure.RequestID)
				}
				f.on(inSequence("KATA ONCE", ":1\r\n"))
				if _, err := c.Incr(t.Context(), "k"); err != nil {
					t.Fatal(err)
				}
				if next, name, _ := sentID(t, f.take()[0]); next == id || (name == sequence) != tt.released {
					t.Errorf("%q follows %q, want released %v", next, id, tt.released)
				}
			})
		})
	}
}

// Sequences are as many as the writes in flight, and the numbers of each one ascend.
func TestSequencesFollowWritesInFlight(t *testing.T) {
	const goroutines, writes, batched, inRound = 16, 50, 5000, 1000
	f := startScripted(t, 1, false)
	c := f.open(nil)
	f.on(func(_ int, command string) string {
		if strings.HasPrefix(command, "KATA ONCE") {
			return "+OK\r\n"
		}
		return ""
	})
	last := map[string]uint64{}
	check := func(sent, most int) {
		t.Helper()
		seen := f.take()
		for _, command := range seen {
			id, sequence, number := sentID(t, command)
			if last[sequence]++; number != last[sequence] {
				t.Fatalf("got %s, want number %d", id, last[sequence])
			}
		}
		if len(seen) != sent || len(last) > most {
			t.Errorf("%d writes use %d sequences, want %d and at most %d", len(seen), len(last), sent, most)
		}
	}
	var group sync.WaitGroup
	for range goroutines {
		group.Go(func() {
			for range writes {
				if err := c.Set(t.Context(), "k", nil); err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	check(goroutines*writes, goroutines)

	var b client.Batch
	for i := range batched {
		b.Set(fmt.Sprint(i), nil)
	}
	if err := c.Run(t.Context(), &b); err != nil {
		t.Fatal(err)
	}
	check(batched, inRound)
}
