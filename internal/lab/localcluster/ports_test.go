package localcluster

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/freeport"
)

func TestPortsFollowTheFirst(t *testing.T) {
	want := []int{7101, 7201, 7301, 7401, 7102, 7202, 7302, 7402}
	if got := portsFrom(7101, 1, 2); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := portsFrom(7101, 4, 1); !slices.Equal(got, []int{7104, 7204, 7304, 7404}) {
		t.Errorf("node 4: got %v", got)
	}
}

// TestFirstPort finds a range that is free, takes one port of it, and looks at what is chosen then.
func TestFirstPort(t *testing.T) {
	first := freeRange(t)
	options := Options{Nodes: 2, FirstPort: first}
	l, taken, err := newLayout(&options)
	if err != nil || taken != "" || l.Nodes[1].HTTP != loopback(first+1+3*portDistance) {
		t.Fatalf("got %+v, %q, %v, want ports from %d on", l, taken, err, first)
	}
	busy, err := net.Listen("tcp", l.Nodes[1].Plain)
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	other, taken, err := newLayout(&options)
	if err != nil || taken != l.Nodes[1].Plain || other.Nodes[0].Peer == l.Nodes[0].Peer {
		t.Errorf("with %s taken: got %+v, %q, %v, want other ports", l.Nodes[1].Plain, other, taken, err)
	}
	options.RequirePorts = true
	if _, _, err := newLayout(&options); err == nil || !strings.Contains(err.Error(), l.Nodes[1].Plain+" is not free") {
		t.Errorf("with %s taken and required: got %v, want a refusal", l.Nodes[1].Plain, err)
	}
	if err := l.checkPorts(&options); err != nil {
		t.Errorf("the ports that the cluster has: %v", err)
	}
	options.FirstPort++
	if err := l.checkPorts(&options); err == nil || !strings.Contains(err.Error(), l.Nodes[0].Peer) {
		t.Errorf("other ports than the cluster has: got %v, want a refusal", err)
	}
}

// freeRange returns the first of enough consecutive free ports for two nodes.
func freeRange(t *testing.T) int {
	t.Helper()
	candidates, err := freeport.Reserve(20)
	if err != nil {
		t.Fatal(err)
	}
	for _, first := range candidates {
		if !slices.ContainsFunc(portsFrom(first, 1, 2), func(port int) bool {
			return freeport.Probe(loopback(port)) != nil
		}) {
			return first
		}
	}
	t.Fatal("found no free range of ports")
	return 0
}
