package socket_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/testbed/require"
)

// patience bounds a wait for something that must happen.
const patience = time.Minute

// awaitBlocked waits until a goroutine that the test has started is blocked on a socket.
func awaitBlocked(t *testing.T) {
	t.Helper()
	stacks := make([]byte, 1<<20)
	require.Eventually(t, patience, func() error {
		for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
			if strings.Contains(stack, "[IO wait") && strings.Contains(stack, t.Name()) {
				return nil
			}
		}
		return errors.New("no goroutine is blocked on a socket")
	})
}

// pair returns the two ends of a connection over TCP.
func pair(t *testing.T) (a, b net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	if a, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if b, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return a, b
}

func TestBytesArriveInOrder(t *testing.T) {
	sent := pattern(5<<20 + 17) // more than a socket takes at once
	for _, over := range []string{"TCP", "a pipe", "TLS"} {
		a, b := pair(t)
		switch over {
		case "a pipe":
			a, b = net.Pipe()
		case "TLS":
			a, b = securePair(t)
		}
		from, to := socket.Wrap(a), socket.Wrap(b)
		failed := make(chan error, 1)
		go func() {
			half := len(sent) / 2
			n, err := from.Write(sent[:half])
			if n != half {
				err = errors.Join(err, fmt.Errorf("written %d of %d bytes", n, half))
			}
			failed <- errors.Join(err, from.WriteWithin(patience, sent[half:]), from.Close())
		}()
		got, err := io.ReadAll(to)
		if err = errors.Join(err, <-failed); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("over %s: got %d of %d bytes, or others: %v", over, len(got), len(sent), err)
		}
	}
}

func TestReadEnds(t *testing.T) {
	for _, c := range []struct {
		name string
		end  func(conn *socket.Conn, peer net.Conn) error
		want error
	}{
		{"at its deadline", func(c *socket.Conn, _ net.Conn) error { return c.SetReadDeadline(time.Unix(1, 0)) }, os.ErrDeadlineExceeded},
		{"when the connection is closed", func(c *socket.Conn, _ net.Conn) error { return c.Close() }, net.ErrClosed},
		{"when the peer has said all", func(_ *socket.Conn, p net.Conn) error { return p.(*net.TCPConn).CloseWrite() }, io.EOF},
	} {
		a, peer := pair(t)
		conn := socket.Wrap(a)
		ended := make(chan error, 1)
		go func() {
			_, err := conn.Read(make([]byte, 10))
			ended <- err
		}()
		if err := c.end(conn, peer); err != nil {
			t.Fatal(err)
		}
		if err := <-ended; !errors.Is(err, c.want) || strings.Contains(err.Error(), "raw") {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}

func TestWriteGivesUp(t *testing.T) {
	a, _ := pair(t)
	err := socket.Wrap(a).WriteWithin(50*time.Millisecond, make([]byte, 64<<20))
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("to a peer that never reads: got %v", err)
	}
}

func TestWriteToNobody(t *testing.T) {
	a, peer := pair(t)
	_ = peer.Close()
	conn := socket.Wrap(a)
	require.Eventually(t, patience, func() error {
		if conn.WriteWithin(patience, []byte("x")) == nil {
			return errors.New("written to a closed connection without an error")
		}
		return nil
	})
}
