package server_test

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
)

// promptListener accepts connections that, like those with TLS, have no non-blocking write. Their clients send each
// input as soon as the server reads.
type promptListener struct {
	net.Listener
	input io.Reader
}

type promptConn struct {
	net.Conn
	input io.Reader
}

func (l promptListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return promptConn{conn, l.input}, err
}

func (c promptConn) Read(into []byte) (int, error) { return c.input.Read(into) }

func TestTunnelGetsTheFirstRequest(t *testing.T) {
	l := promptListener{listen(t), io.MultiReader(strings.NewReader("KATA HTTP\r\n"), strings.NewReader("request"))}
	received := make(chan string, 1)
	startNodeOn(t, l, router.Forward, func(config *server.Config, _ *fakeBackend) {
		config.ServeHTTP = func(conn net.Conn) {
			input, _ := io.ReadAll(conn)
			received <- string(input)
		}
	})
	if reply := connect(t, l.Addr().String()).next(); !strings.Contains(reply, "OK") {
		t.Fatalf("got %s, want OK", reply)
	}
	if got := <-received; got != "request" {
		t.Errorf("got %q, want the request", got)
	}
}
