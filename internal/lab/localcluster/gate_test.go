package localcluster

import (
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/freeport"
)

// echoServer answers everything with itself.
func echoServer(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.Copy(conn, conn)
			}()
		}
	}()
	return listener.Addr().String()
}

func dialGate(t *testing.T, g *gate) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", g.listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// echoes sends a byte and reports whether it is back within a time.
func echoes(t *testing.T, conn net.Conn, within time.Duration) bool {
	t.Helper()
	if _, err := conn.Write([]byte{'x'}); err != nil {
		t.Fatal(err)
	}
	return hears(conn, within)
}

func hears(conn net.Conn, within time.Duration) bool {
	_ = conn.SetReadDeadline(time.Now().Add(within))
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err == nil
}

func TestGate(t *testing.T) {
	const soon, never = 20 * time.Second, 100 * time.Millisecond
	g, err := openGate("127.0.0.1:0", echoServer(t))
	if err != nil {
		t.Fatal(err)
	}
	defer g.close()
	old := dialGate(t, g)
	if !echoes(t, old, soon) {
		t.Fatal("an open gate passes nothing")
	}
	g.shut()
	g.shut()
	young := dialGate(t, g)
	if echoes(t, old, never) || echoes(t, young, never) {
		t.Fatal("something passed a shut gate")
	}
	g.open()
	g.open()
	if !hears(old, soon) || !hears(young, soon) {
		t.Error("what was said before a shut gate did not arrive when it opened")
	}
	g.shut()
	g.close() // waits for everything that runs
	if hears(old, soon) {
		t.Error("a closed gate passed something")
	}
}

func TestGatedNode(t *testing.T) {
	c := &Cluster{options: Options{Dir: t.TempDir(), Gated: []int{2}}}
	for id := 1; id <= 2; id++ {
		ports, err := freeport.Reserve(portsPerNode)
		if err != nil {
			t.Fatal(err)
		}
		c.add(layoutNode{ID: id, Addresses: addressesAt(loopbackHost, ports)})
	}
	if err := c.openGates(); err != nil {
		t.Fatal(err)
	}
	defer c.closeGates()
	if args := c.Nodes[0].Args(); !slices.Contains(args, c.Nodes[0].Peer) || slices.Contains(args, "--advertise-peer") {
		t.Errorf("a node without a gate starts with %v", args)
	}
	if args := c.Nodes[1].Args(); args[4] != c.Nodes[1].gate.target || args[slices.Index(args, "--advertise-peer")+1] != c.Nodes[1].Peer {
		t.Errorf("a node behind a gate starts with %v", args)
	}
	if err := c.Nodes[0].Cut(); err == nil {
		t.Error("a node without a gate was cut off")
	}
}
