package resptest

import (
	"errors"
	"net"
	"sync"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
)

// Answer writes the reply to one command. If it returns false, the server closes the connection after sending the
// reply.
type Answer func(w *resp.Writer, args [][]byte) bool

// Serve listens on a free port of the loopback interface until the test ends or the listener is closed. It calls
// connect for each connection.
func Serve(t *testing.T, connect func() Answer) net.Listener {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	group.Go(func() {
		for {
			socket, err := listener.Accept()
			if err != nil {
				return
			}
			group.Go(func() { serve(t, socket, connect()) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		group.Wait()
	})
	return listener
}

// serve answers the commands of one connection until it ends. Commands that arrive together are answered together.
func serve(t *testing.T, socket net.Conn, answer Answer) {
	defer func() { _ = socket.Close() }()
	parser, w := resp.NewParser(resp.DefaultLimits()), resp.NewWriter(nil, resp.Protocol2)
	for {
		args, err := parser.Next()
		goesOn := true
		switch {
		case err == nil:
			if goesOn = answer(w, args); goesOn {
				continue
			}
		case errors.As(err, new(*resp.ForeignError)): // the katakv command asks in HTTP which port this is
			return
		case !errors.Is(err, resp.ErrIncomplete):
			t.Errorf("a client sent what is no command: %v", err)
			return
		}
		if _, err := socket.Write(w.Bytes()); err != nil || !goesOn {
			return
		}
		w.Reset()
		n, err := socket.Read(parser.Space(1 << 10))
		if n == 0 && err != nil {
			return
		}
		parser.Commit(n)
	}
}
