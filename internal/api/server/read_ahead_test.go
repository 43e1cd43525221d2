package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/testbed/require"
)

// connectTransport returns the server's end of a loopback connection with a backlog budget, and the client's end.
func connectTransport(t *testing.T, budgetBytes int) (*socketTransport, net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = accepted.Close() })
	memory := account.New(account.Limits{Backlogs: max(budgetBytes, 1)})
	s := &Server{config: Config{BacklogWait: time.Millisecond, WriteTimeout: time.Minute, Memory: memory}}
	transport := newSocketTransport(s, clientSocket{socket.Wrap(accepted)}, nil)
	return &transport, client
}

func TestBacklogIsDroppedOnlyIfTheClientSendsMore(t *testing.T) {
	transport, client := connectTransport(t, 0)
	noProgress := func() int64 { return 0 }
	transport.awaitReader(t.Context(), noProgress)
	if transport.backlog.lost {
		t.Fatal("the backlog of a client that has sent everything was dropped")
	}
	_, err := client.Write([]byte("PING\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	require.Eventually(t, time.Minute, func() error {
		transport.awaitReader(t.Context(), noProgress)
		if !transport.backlog.lost {
			return errors.New("the backlog of a client that only sends was kept")
		}
		return nil
	})
}

// TestLargestBacklogIsDroppedFirst has two clients wait for the budget. The one that holds little has come first.
func TestLargestBacklogIsDroppedFirst(t *testing.T) {
	const chunks = 4
	small, smallClient := connectTransport(t, 0)
	large, largeClient := connectTransport(t, 0)
	for transport, client := range map[*socketTransport]net.Conn{small: smallClient, large: largeClient} {
		_, _ = client.Write([]byte("PING\r\n"))
		require.Eventually(t, time.Minute, func() error {
			if !transport.hasInput(1) {
				return errors.New("the input has not arrived")
			}
			return nil
		})
	}
	synctest.Test(t, func(t *testing.T) {
		budget := &account.New(account.Limits{Backlogs: chunks * backlogChunkBytes}).Backlogs
		small.backlog, large.backlog = newBacklog(budget), newBacklog(budget)
		small.backlog.add(len(small.backlog.space()))
		for range chunks - 1 {
			large.backlog.add(len(large.backlog.space()))
		}
		var waiting sync.WaitGroup
		for _, transport := range []*socketTransport{small, large} {
			waiting.Go(func() { transport.awaitReader(t.Context(), func() int64 { return 0 }) })
			time.Sleep(small.server.config.BacklogWait / 2)
		}
		waiting.Wait()
		if small.backlog.lost || !large.backlog.lost {
			t.Errorf("dropped: small %v, large %v, want only the large backlog", small.backlog.lost, large.backlog.lost)
		}
	})
}

func TestReadAheadContinuesAfterAnUnrelatedWake(t *testing.T) {
	transport, client := connectTransport(t, backlogChunkBytes)
	transport.backlog.lost = true // input is discarded, so that any amount can be read
	transport.readAheadDuring(func() int64 { return 0 }, func() {
		transport.wake()
		const moreThanSocketsHold = 32 << 20
		_ = client.SetWriteDeadline(time.Now().Add(time.Minute))
		_, err := client.Write(make([]byte, moreThanSocketsHold))
		if err != nil {
			t.Errorf("the server has stopped reading: %v", err)
		}
	})
}

func TestBacklogOfABlockedClientIsCapped(t *testing.T) {
	for _, c := range []struct{ budget, want int }{{budget: 4 << 20, want: 1 << 20}, {budget: 256 << 20, want: 8 << 20}} {
		transport, client := connectTransport(t, c.budget)
		go func() { _, _ = client.Write(make([]byte, 32<<20)) }() // it ends when the test closes the client
		gone := make(chan bool)
		go func() { gone <- transport.awaitDisconnect(false) }()
		require.Eventually(t, time.Minute, func() error {
			capped := transport.backlog.budget.Used() >= c.want && transport.hasInput(1)
			if !capped {
				return fmt.Errorf("the backlog has %d bytes, or the socket is empty", transport.backlog.budget.Used())
			}
			return nil
		})
		transport.wake()
		if <-gone {
			t.Error("a client that is still sending counts as disconnected")
		}
		used := transport.backlog.budget.Used()
		if used != c.want {
			t.Errorf("with a budget of %d bytes the backlog has %d, want %d", c.budget, used, c.want)
		}
	}
}

func TestBriefDeliveriesDoNotFillTheBacklogs(t *testing.T) {
	const budgetBytes = 64 * backlogChunkBytes
	transport, _ := connectTransport(t, budgetBytes)
	others := transport.backlog.budget.Reserve()
	others.TryResize(budgetBytes / eagerShare)
	delivering, delivered := context.WithCancel(t.Context())
	delivered()
	transport.wake() // as the end of a delivery does
	transport.readAhead(delivering, func() int64 { return 0 })
	if got := transport.backlog.memory.Bytes(); got > 0 {
		t.Errorf("the backlog has taken %d bytes", got)
	}
}
