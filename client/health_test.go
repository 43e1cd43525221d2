package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/memnet"
)

// election is how long a cluster takes to replace a leader that hangs.
const election = 900 * time.Millisecond

// faulty is a fake cluster in virtual time whose nodes can hang. One member leads all slots.
type faulty struct {
	*scripted
	dialsHang bool // a node that hangs accepts no connections either

	state    sync.Mutex
	members  []int // the leader first
	hung     map[int]chan struct{}
	isolated int // this node reaches no other one; -1 for none
}

func startFaulty(t *testing.T, nodes int, plain, dialsHang bool) *faulty {
	f := &faulty{dialsHang: dialsHang, members: []int{0, 1, 2}, hung: map[int]chan struct{}{}, isolated: -1}
	next := 0
	f.scripted = startScriptedOn(t, nodes, plain, func() net.Listener {
		next++
		return faultyListener{memnet.Listen(), f, next - 1}
	})
	f.on(f.respond)
	t.Cleanup(f.resumeAll)
	return f
}

type faultyListener struct {
	net.Listener
	cluster *faulty
	node    int
}

func (l faultyListener) Accept() (net.Conn, error) {
	if l.cluster.dialsHang {
		l.cluster.awaitResume(l.node)
	}
	return l.Listener.Accept()
}

func (f *faulty) hang(nodes ...int) {
	f.state.Lock()
	defer f.state.Unlock()
	for _, node := range nodes {
		f.hung[node] = make(chan struct{})
	}
}

func (f *faulty) awaitResume(node int) {
	f.state.Lock()
	resumed := f.hung[node]
	f.state.Unlock()
	if resumed != nil {
		<-resumed
	}
}

func (f *faulty) resumeAll() {
	f.state.Lock()
	defer f.state.Unlock()
	for _, resumed := range f.hung {
		close(resumed)
	}
	clear(f.hung)
}

func (f *faulty) setMembers(members ...int) {
	f.state.Lock()
	defer f.state.Unlock()
	f.members = members
}

// respond is the script of the nodes. An isolated node believes that it leads, and completes no command on keys.
func (f *faulty) respond(node int, command string) string {
	f.awaitResume(node)
	f.state.Lock()
	members, isIsolated := f.members, f.isolated == node
	f.state.Unlock()
	if isIsolated {
		members = []int{node, (node + 1) % 3, (node + 2) % 3}
	}
	onKey := strings.Contains(command, "GET") || strings.Contains(command, "SET")
	switch {
	case command == "CLUSTER INFO" && isIsolated:
		return bulk("cluster_state:fail\r\ncluster_current_epoch:1\r\n")
	case command == "CLUSTER SLOTS" && !f.plain:
		slots := fmt.Sprintf("*1\r\n*%d\r\n:0\r\n:%d\r\n", 2+len(members), katakv.SlotCount-1)
		for _, member := range members {
			host, port, _ := net.SplitHostPort(f.nodes[member].addr)
			slots += fmt.Sprintf("*2\r\n%s:%s\r\n", bulk(host), port)
		}
		return slots
	case !onKey:
		return ""
	case isIsolated:
		<-f.t.Context().Done()
		return hangUp
	case strings.HasPrefix(command, "KATA WITH"):
		return with(bulk("v"), 1, 1, 1)
	case !f.plain && node != members[0]:
		return fmt.Sprintf("-MOVED 1 %s\r\n", f.nodes[members[0]].addr)
	case strings.HasPrefix(command, "GET"):
		return bulk("v")
	}
	return ""
}

func defaultConfig(config *client.Config) { *config = client.Config{Addresses: config.Addresses} }

// callWithin makes one of several kinds of calls, in turn by number.
func callWithin(ctx context.Context, c *client.Client, deadline time.Duration, number int) (err error) {
	ctx, cancel := context.WithTimeout(ctx, deadline)
	defer cancel()
	switch number % 4 {
	case 0:
		err = c.Set(ctx, "k", nil)
	case 1:
		_, err = c.Get(ctx, "k")
	case 2:
		err = c.With(client.WithoutRequestID()).Set(ctx, "k", nil)
	case 3:
		_, err = c.With(client.Eventual()).Get(ctx, "k")
	}
	return err
}

func TestCallsSucceedOnceTheElectionIsOver(t *testing.T) {
	deadlines := []time.Duration{5 * time.Millisecond, 100 * time.Millisecond, time.Second, 1900 * time.Millisecond}
	for _, deadline := range deadlines {
		for _, callers := range []int{1, 40} {
			for _, fault := range []struct{ plain, dialsHang bool }{{}, {false, true}, {true, false}, {true, true}} {
				t.Run(fmt.Sprintf("%v, %d callers, %+v", deadline, callers, fault), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						callThroughHang(t, startFaulty(t, 3, fault.plain, fault.dialsHang), callers, deadline)
					})
				})
			}
		}
	}
}

// callThroughHang lets the leader hang. Every call that begins after the election must succeed.
func callThroughHang(t *testing.T, f *faulty, callers int, deadline time.Duration) {
	c := f.open(defaultConfig)
	// The client asks for the map every 50 ms while calls wait for a node.
	settled := time.Now().Add(election + max(0, 60*time.Millisecond-deadline))
	f.hang(0)
	time.AfterFunc(election, func() { f.setMembers(1, 2, 0) })
	var failed, late atomic.Int32
	var group sync.WaitGroup
	for caller := range callers {
		group.Go(func() {
			for i := caller; time.Since(settled) < 4*time.Second; i++ {
				isLate := time.Now().After(settled)
				err := callWithin(t.Context(), c, deadline, i)
				if isLate {
					late.Add(1)
				}
				if isLate && err != nil && failed.Add(1) == 1 {
					t.Errorf("%v after the election: %v", time.Since(settled), err)
				}
				time.Sleep(time.Duration(20+10*caller) * time.Millisecond) // virtual time
			}
		})
	}
	group.Wait()
	if failed.Load() > 0 || late.Load() == 0 {
		t.Errorf("%d of %d calls failed after the election", failed.Load(), late.Load())
	}
}

// No call is needed to learn of a fault. A node that has recovered is used again.
func TestIdleClientAvoidsFaultyNodes(t *testing.T) {
	for _, plain := range []bool{false, true} {
		for _, isolated := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				f := startFaulty(t, 3, plain, false)
				c := f.open(defaultConfig)
				if isolated {
					f.state.Lock()
					f.isolated = 0
					f.state.Unlock()
				} else {
					f.hang(0)
				}
				f.setMembers(1, 2, 0)
				time.Sleep(3 * time.Second)
				for i := range 100 {
					if err := callWithin(t.Context(), c, 10*time.Millisecond, i); err != nil {
						t.Fatalf("plain %v, isolated %v: %v", plain, isolated, err)
					}
					time.Sleep(100 * time.Millisecond)
				}

				f.resumeAll()
				f.state.Lock()
				f.isolated, f.members = -1, []int{0, 1, 2}
				f.state.Unlock()
				time.Sleep(3 * time.Second)
				f.take()
				for range 3 {
					if err := c.Set(t.Context(), "k", nil); err != nil {
						t.Fatal(err)
					}
				}
				if asked := f.asked(); asked["0"] == 0 || !plain && asked["0"] != 3 {
					t.Errorf("plain %v, isolated %v: after the recovery the nodes got %v", plain, isolated, asked)
				}
			})
		}
	}
}

// A write is not sent to a node that is known to hang, so its outcome is not in doubt.
func TestWriteWaitsForANodeThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFaulty(t, 3, false, false)
		c := f.open(defaultConfig)
		f.hang(0)
		wantOutcome(t, callWithin(t.Context(), c, 300*time.Millisecond, 0), katakv.OutcomeUnknown)
		err := callWithin(t.Context(), c, 300*time.Millisecond, 0)
		wantOutcome(t, err, katakv.OutcomeNotApplied)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), f.nodes[0].addr) {
			t.Errorf("got %v, want the deadline and the node", err)
		}
		time.AfterFunc(100*time.Millisecond, f.resumeAll)
		if err := callWithin(t.Context(), c, 300*time.Millisecond, 0); err != nil {
			t.Errorf("the node has resumed during the call: %v", err)
		}
	})
}

// Slow commands make the node suspect. That must neither end them nor delay others, even if they hold all connections.
func TestSlowCommandsAreNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startInMemory(t, 3, false)
		c := f.open(oneConnection)
		const slow = 1500 * time.Millisecond
		f.on(func(_ int, command string) string {
			if strings.HasPrefix(command, "KATA ONCE") {
				time.Sleep(slow)
			}
			return ""
		})
		for range 3 {
			if err := callWithin(t.Context(), c, slow+time.Millisecond, 0); err != nil {
				t.Fatal(err)
			}
		}
		if seen := f.take(); len(seen) != 3 {
			t.Errorf("sent %q", seen)
		}
	})
}

// While no node accepts connections, a call that any node could answer pauses between attempts, and names the cause.
func TestCallPausesWhileAllNodesAreDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startInMemory(t, 3, false)
		c := f.open(defaultConfig)
		for _, n := range f.nodes {
			n.stop()
		}
		_, err := c.Count(t.Context())
		failure, ok := errors.AsType[*client.Error](err)
		if !ok || failure.Attempts > 200 || !strings.Contains(err.Error(), "refused") {
			t.Errorf("got %v", err)
		}
	})
}

func TestOpenPassesOverNodesThatHang(t *testing.T) {
	for _, dialsHang := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := startFaulty(t, 3, false, dialsHang)
			f.hang(0)
			config := client.Config{Addresses: []string{f.nodes[0].addr, f.nodes[1].addr, f.nodes[2].addr}}
			for range 30 {
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				c, err := client.Open(ctx, config)
				cancel()
				if err != nil {
					t.Fatal(err)
				}
				c.Close()
			}
		})
	}
}

// The nodes are replaced one by one while the client makes no call, and the configured addresses are gone.
func TestIdleClientFollowsReplacedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFaulty(t, 6, false, false)
		c := f.open(func(config *client.Config) { *config = client.Config{Addresses: config.Addresses[:3]} })
		f.setMembers(3, 4, 5)
		time.Sleep(2 * time.Second) // a drained node stays for that long
		for _, n := range f.nodes[:3] {
			n.stop()
		}
		if err := callWithin(t.Context(), c, 100*time.Millisecond, 0); err != nil {
			t.Error(err)
		}
	})
}

// All nodes of the map vanish at once. Only the configured address, such as that of a load balancer, is left.
func TestConfiguredAddressLeadsToNewNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFaulty(t, 10, false, true)
		old := []int{0, 1, 2, 3, 4, 5, 6, 7}
		f.setMembers(old...)
		c := f.open(func(config *client.Config) { *config = client.Config{Addresses: config.Addresses[9:]} })
		f.hang(old...)
		f.setMembers(8)
		time.Sleep(3 * time.Second)
		if err := callWithin(t.Context(), c, 100*time.Millisecond, 0); err != nil {
			t.Error(err)
		}
	})
}
