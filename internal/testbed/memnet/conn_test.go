package memnet

import (
	"errors"
	"io"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestConnBehavesLikeTCP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newPair(newAddr(), newAddr())
		deadline := time.Now().Add(time.Hour)
		_ = a.SetDeadline(deadline)
		n, err := a.Write(make([]byte, bufferBytes+1))
		if n != bufferBytes || !errors.Is(err, os.ErrDeadlineExceeded) || !time.Now().Equal(deadline) {
			t.Errorf("write beyond the buffer: got %d, %v at %v", n, err, time.Now())
		}
		_ = a.Close()
		if got, err := io.ReadAll(b); len(got) != bufferBytes || err != nil {
			t.Errorf("read from a closed peer: got %d bytes, %v", len(got), err)
		}
		for _, want := range []error{nil, syscall.EPIPE} {
			if _, err := b.Write([]byte("x")); !errors.Is(err, want) {
				t.Errorf("write to a closed peer: got %v, want %v", err, want)
			}
		}
	})
}
