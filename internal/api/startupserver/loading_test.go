package startupserver

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/testbed/memnet"
)

func TestHandshakeWorksAndCommandsWait(t *testing.T) {
	user, err := access.Default().With([][]byte{[]byte(">secret")})
	if err != nil {
		t.Fatal(err)
	}
	ctx, loaded := context.WithCancel(t.Context())
	listener, ended := memnet.Listen(), make(chan struct{})
	go func() {
		defer close(ended)
		Serve(ctx, Config{
			Listener: listener, Logger: slog.New(slog.DiscardHandler), Users: []*access.User{user}, MaxConnections: 1,
		})
	}()
	conn, err := memnet.Dial(ctx, "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	reply := make([]byte, 1<<10)
	for _, step := range []struct{ request, want string }{
		{"PING", "-NOAUTH"},
		{"INFO", "-NOAUTH"},
		{"AUTH wrong", "-WRONGPASS"},
		{"HELLO 3", "-NOAUTH"},
		{"HELLO 3 SETNAME auth AUTH default secret", "%7\r\n"},
		{"SELECT 1", "+OK"},
		{"CLIENT SETINFO LIB-NAME test", "+OK"},
		{"INFO", "loading:1\r\n"},
		{"PING", "-LOADING"},
		{"SET k " + strings.Repeat("x", 2*maxArgBytes), "-LOADING"},
		{"GET k", "-LOADING"},
	} {
		if _, err := io.WriteString(conn, step.request+"\r\n"); err != nil {
			t.Fatal(err)
		}
		n, err := conn.Read(reply)
		if err != nil || !strings.Contains(string(reply[:n]), step.want) {
			t.Fatalf("%.40s: got %q, %v, want %q", step.request, reply[:n], err, step.want)
		}
	}
	loaded()
	<-ended
	if _, err := conn.Read(reply); err == nil {
		t.Error("the connection is still open, so its client would wait forever")
	}
}
