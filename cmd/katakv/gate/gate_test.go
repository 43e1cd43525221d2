package gate_test

import (
	"errors"
	"io"
	"net"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/cmd/katakv/gate"
	"github.com/katakv/katakv/internal/testbed/require"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// echo serves l until the test ends.
func echo(t *testing.T, l net.Listener) {
	ended := make(chan error)
	t.Cleanup(func() {
		_ = l.Close()
		if err := <-ended; !errors.Is(err, net.ErrClosed) {
			t.Errorf("Accept failed: %v", err)
		}
	})
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				ended <- err
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.Copy(conn, conn)
			}()
		}
	}()
}

// ask returns all replies to a request, or "refused".
func ask(t *testing.T, address, request string) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return "refused"
	}
	must(t, err)
	defer conn.Close()
	_, _ = io.WriteString(conn, request)
	_ = conn.(*net.TCPConn).CloseWrite()
	reply, _ := io.ReadAll(conn)
	return string(reply)
}

func want(t *testing.T, address, request, reply string) {
	t.Helper()
	if got := ask(t, address, request); got != reply {
		t.Fatalf("%.40q to %s: got %q, want %q", request, address, got, reply)
	}
}

const (
	ping   = "*1\r\n$4\r\nPING\r\n"
	tunnel = "AUTH user secret\r\nkata http\r\nGET /v1/cluster HTTP/1.1\r\n\r\n"
	probe  = "GET /healthz HTTP/1.0\r\n\r\n"
)

func TestSocketKeepsItsPort(t *testing.T) {
	s, err := gate.Bind(net.ListenConfig{}, "tcp", "127.0.0.1:0")
	must(t, err)
	echo(t, s)
	for range 3 {
		want(t, s.Addr().String(), ping, "refused")
		must(t, s.Listen())
		want(t, s.Addr().String(), ping, ping)
		must(t, s.Refuse())
	}
}

func TestGate(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs the address 127.0.0.2")
	}
	for name, hosts := range map[string][]string{"wildcard": {"0.0.0.0"}, "listed": {"127.0.0.1", "127.0.0.2"}} {
		t.Run(name, func(t *testing.T) {
			var g gate.Gate
			port := ":" + require.FreePort(t)
			local, public := "127.0.0.1"+port, "127.0.0.2"+port
			for _, host := range hosts {
				listeners, err := g.Listen(net.ListenConfig{}, "tcp4", host+port)
				must(t, err)
				for _, l := range listeners {
					echo(t, g.Guard(l))
				}
			}
			if _, err := new(gate.Gate).Listen(net.ListenConfig{}, "tcp4", port); !errors.Is(err, syscall.EADDRINUSE) {
				t.Fatalf("a second server on the port: %v", err)
			}
			intruder, err := net.Listen("tcp", public)
			must(t, err)
			if err := g.Open(); !errors.Is(err, syscall.EADDRINUSE) {
				t.Fatalf("opening a port that was taken: %v", err)
			}
			must(t, intruder.Close())
			for range 3 {
				want(t, public, ping, "refused")
				for _, request := range []string{ping, "AUTH secret\r\n" + ping, "KATA\r\n", "*x\r\n"} {
					want(t, local, request, "")
				}
				want(t, local, tunnel, tunnel)
				want(t, local, probe, probe)
				want(t, local, "SHUTDOWN\r\n", "SHUTDOWN\r\n")
				must(t, g.Open())
				want(t, public, ping, ping)
				want(t, local, ping, ping)
				must(t, g.Refuse())
			}
		})
	}
}

func TestExplain(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	go gate.Explain(l, "not yet")
	address := l.Addr().String()
	want(t, address, ping, "")
	want(t, address, "QUIT\r\n", "")
	want(t, address, "AUTH secret\r\n", "-LOADING not yet\r\n")
	want(t, address, "KATA HTTP\r\n", "-LOADING not yet\r\n")
	if got := ask(t, address, probe); !strings.Contains(got, "tunnels=true") {
		t.Errorf("the probe got %q", got)
	}
}
