package socket_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/socket"
)

// collect receives into a small buffer until n bytes have come, or the connection ends.
func collect(conn *socket.Conn, n int) (got []byte, err error) {
	buffer := make([]byte, 1000)
	err = conn.Receive(buffer, func(more int) []byte {
		got = append(got, buffer[:more]...)
		if len(got) >= n {
			return nil
		}
		return buffer
	})
	return got, err
}

// endless is more than is ever sent.
const endless = 1 << 40

func TestReceiveInOrder(t *testing.T) {
	sent := pattern(3<<20 + 5)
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
			err := from.WriteWithin(patience, sent)
			failed <- errors.Join(err, from.Close())
		}()
		got, err := collect(to, 1<<20) // and leaves, to go on in another way
		if err != nil {
			t.Fatalf("over %s: %v", over, err)
		}
		next := make([]byte, 1<<20)
		if _, err := io.ReadFull(to, next); err != nil {
			t.Fatalf("over %s: %v", over, err)
		}
		got = append(got, next...)
		rest, err := collect(to, endless)
		if got = append(got, rest...); !errors.Is(err, io.EOF) || !bytes.Equal(got, sent) {
			t.Errorf("over %s: got %d of %d bytes, or others: %v", over, len(got), len(sent), err)
		}
		if err := <-failed; err != nil {
			t.Error(err)
		}
	}
}

// TestReceiveSeesTheEnd sends the last bytes and the end at once: the system tells of both in one event.
func TestReceiveSeesTheEnd(t *testing.T) {
	for _, answered := range []bool{false, true} {
		a, peer := pair(t)
		conn := socket.Wrap(a)
		if answered { // the receiver waits for a second event already
			exchange(t, conn, peer)
		}
		if _, err := peer.Write([]byte("last")); err != nil {
			t.Fatal(err)
		}
		if err := peer.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond) // real time: a late reader; the result must be the same for any delay
		_ = conn.SetReadDeadline(time.Now().Add(patience))
		if got, err := collect(conn, endless); string(got) != "last" || !errors.Is(err, io.EOF) {
			t.Errorf("got %q, %v", got, err)
		}
	}
}

// exchange receives one message.
func exchange(t *testing.T, conn *socket.Conn, peer net.Conn) {
	t.Helper()
	if _, err := peer.Write([]byte("first")); err != nil {
		t.Fatal(err)
	}
	if got, err := collect(conn, len("first")); err != nil || string(got) != "first" {
		t.Fatalf("got %q, %v", got, err)
	}
}

// TestReceiveMissesNothing sends the next bytes at any moment of receiving the last ones.
func TestReceiveMissesNothing(t *testing.T) {
	a, peer := pair(t)
	conn := socket.Wrap(a)
	const messages = 20_000
	go func() {
		for i := range messages {
			_, _ = peer.Write([]byte{byte(i)})
			if i%7 == 0 {
				runtime.Gosched()
			}
		}
	}()
	_ = conn.SetReadDeadline(time.Now().Add(patience))
	got, err := collect(conn, messages)
	if err != nil || len(got) != messages {
		t.Fatalf("got %d of %d bytes: %v", len(got), messages, err)
	}
	for i := range got {
		if got[i] != byte(i) {
			t.Fatalf("byte %d is %d", i, got[i])
		}
	}
}

func TestReceiveEnds(t *testing.T) {
	for _, c := range []struct {
		name string
		end  func(conn *socket.Conn) error
		want error
	}{
		{"at its deadline", func(c *socket.Conn) error { return c.SetReadDeadline(time.Unix(1, 0)) }, os.ErrDeadlineExceeded},
		{"when the connection is closed", func(c *socket.Conn) error { return c.Close() }, net.ErrClosed},
	} {
		a, peer := pair(t)
		conn := socket.Wrap(a)
		exchange(t, conn, peer)
		ended := make(chan error, 1)
		go func() {
			_, err := collect(conn, endless)
			ended <- err
		}()
		awaitBlocked(t)
		if err := c.end(conn); err != nil {
			t.Fatal(err)
		}
		if err := <-ended; !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}
