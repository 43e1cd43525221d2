package socket_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/authority"
	"github.com/katakv/katakv/internal/base/socket"
)

// securePair returns the two ends of a TLS connection, after the handshake.
func securePair(t *testing.T) (server, client *socket.TLS) {
	t.Helper()
	root, err := authority.New("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	issued, err := root.Issue(authority.Subject{Hosts: []string{"127.0.0.1"}, Node: true}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, err := tls.X509KeyPair(issued.Cert, issued.Key)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(root.Cert)
	a, b := pair(t)
	server = socket.Server(a.(*net.TCPConn), &tls.Config{Certificates: []tls.Certificate{cert}})
	client = socket.Client(b.(*net.TCPConn), &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"})
	failed := make(chan error, 1)
	go func() { failed <- server.HandshakeContext(t.Context()) }()
	if err := errors.Join(client.HandshakeContext(t.Context()), <-failed); err != nil {
		t.Fatal(err)
	}
	return server, client
}

func TestNetConnIsTheSocket(t *testing.T) {
	_, client := securePair(t)
	_, isSocket := client.NetConn().(*net.TCPConn)
	if !isSocket {
		t.Errorf("got a %T, want a TCP connection", client.NetConn())
	}
}

func pattern(n int) []byte {
	data := make([]byte, n)
	for i := range data {
		data[i] = byte(i * 7 / 5)
	}
	return data
}

// TestWriteNowGoesOn writes to somebody who reads only when nothing more fits, and finds each byte once.
func TestWriteNowGoesOn(t *testing.T) {
	server, client := securePair(t)
	out, sent := socket.Wrap(server), pattern(20<<20+3)
	got := make(chan []byte, 1)
	begin := make(chan struct{})
	go func() {
		<-begin
		data, _ := io.ReadAll(socket.Wrap(client))
		got <- data
	}()
	left, full := sent, false
	for len(left) > 0 {
		n := out.WriteNow(left[:min(len(left), 100_000)])
		if left = left[n:]; n == 0 && !full {
			full = true
			close(begin)
		}
		if n == 0 && len(left) > 0 { // what comes next may be small
			next := left[:min(len(left), 5)]
			if err := out.WriteWithin(patience, next); err != nil {
				t.Fatal(err)
			}
			left = left[len(next):]
		}
	}
	if !full {
		t.Fatal("everything fitted into the socket: the test shows nothing")
	}
	if err := out.Close(); err != nil {
		t.Fatal(err)
	}
	if data := <-got; !bytes.Equal(data, sent) {
		t.Errorf("got %d bytes of %d, or others", len(data), len(sent))
	}
}

func TestSecureWriteGivesUp(t *testing.T) {
	server, _ := securePair(t)
	out := socket.Wrap(server)
	if err := out.WriteWithin(50*time.Millisecond, make([]byte, 64<<20)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("to a peer that never reads: got %v", err)
	}
	if err := out.WriteWithin(time.Second, []byte("x")); err == nil {
		t.Error("written behind half a record")
	}
	closed := make(chan struct{})
	go func() {
		_ = out.Close()
		close(closed)
	}()
	select {
	case <-closed:
	case <-time.After(patience):
		t.Error("Close waits for a peer that never reads")
	}
}

// TestCloseEndsSecureWrite closes a connection whose writer waits.
func TestCloseEndsSecureWrite(t *testing.T) {
	server, _ := securePair(t)
	out := socket.Wrap(server)
	ended := make(chan error, 1)
	go func() { ended <- out.WriteWithin(time.Hour, make([]byte, 64<<20)) }()
	awaitBlocked(t)
	_ = out.Close()
	select {
	case err := <-ended:
		if err == nil {
			t.Error("a write to nobody succeeded")
		}
	case <-time.After(patience):
		t.Error("the writer still waits")
	}
}

func TestBufferedFindsTheRestOfARecord(t *testing.T) {
	server, client := securePair(t)
	in := socket.Wrap(server)
	for range 2 {
		if _, err := client.Write([]byte("abcde")); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"ab", "cd", "e"} {
			got := make([]byte, 2)
			if n, err := in.Read(got); err != nil || string(got[:n]) != want {
				t.Fatalf("got %q, %v, want %q", got[:n], err, want)
			}
			for range 2 {
				if more := in.Buffered(); more != (want != "e") {
					t.Fatalf("after %q: Buffered is %v", want, more)
				}
			}
		}
	}
}

func TestReadJoinsRecords(t *testing.T) {
	server, client := securePair(t)
	sent := pattern(8000)
	for record := range slices.Chunk(sent, 40) {
		if _, err := client.Write(record); err != nil {
			t.Fatal(err)
		}
	}
	if err := client.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	var got []byte
	var err error
	reads := 0
	for buffer := make([]byte, 2*len(sent)); err == nil; reads++ {
		var n int
		n, err = server.Read(buffer)
		got = append(got, buffer[:n]...)
	}
	// The kernel may still be delivering the records, so a few reads are possible.
	if !errors.Is(err, io.EOF) || !bytes.Equal(got, sent) || reads > 20 {
		t.Errorf("got %d of %d bytes in %d reads, then %v", len(got), len(sent), reads, err)
	}
}
