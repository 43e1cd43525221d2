package channels

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

type listener int

func (listener) Push(*Message) bool { return true }

func (listener) Lost() {}

const meshRetainedBytes = 256 << 10

// mesh connects the brokers of nodes 1 to 3.
type mesh struct {
	t        *testing.T
	mu       sync.Mutex
	nodes    [4]*meshNode
	boots    katakv.BootID
	suspects []katakv.NodeID
	drop     func(to katakv.NodeID, m wire.Message) bool
	// cutFromThird are the nodes that are partitioned from node 3. Both sides suspect each other.
	cutFromThird []katakv.NodeID
}

type meshNode struct {
	*Hub
	broker *Broker
	mesh   *mesh
	id     katakv.NodeID
	stop   func()
}

func newMesh(t *testing.T) *mesh {
	m := &mesh{t: t}
	for id := range katakv.NodeID(3) {
		m.restart(id + 1)
	}
	return m
}

func (m *mesh) restart(id katakv.NodeID) {
	if old := m.nodes[id]; old != nil {
		old.stop()
	}
	m.boots++
	n, stop := &meshNode{mesh: m, id: id}, make(chan struct{})
	n.broker = NewBroker(n, m.boots, meshRetainedBytes)
	n.Hub = n.broker.Channels()
	x := n.broker.Exchange
	n.stop = sync.OnceFunc(func() { close(stop); <-x.stopped })
	m.t.Cleanup(n.stop)
	m.change(func() { m.nodes[id] = n })
	go x.Run(stop, nil)
	go n.broker.Maintain(stop, nil)
	synctest.Wait()
}

func (m *mesh) change(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
}

func (m *mesh) want(id katakv.NodeID, channel string, want int) {
	m.t.Helper()
	if got := m.nodes[id].Counts().CountSubscribers([]byte(channel), false, &command.MatchBudget{}); got != want {
		m.t.Fatalf("%v counts %d subscribers of %.20s, want %d", id, got, channel, want)
	}
}

func (n *meshNode) Peers() (all, suspects []katakv.NodeID) {
	n.mesh.mu.Lock()
	defer n.mesh.mu.Unlock()
	all = slices.Delete([]katakv.NodeID{1, 2, 3}, int(n.id-1), int(n.id))
	return all, slices.Concat(n.mesh.suspects, n.unreachableLocked())
}

func (n *meshNode) unreachableLocked() []katakv.NodeID {
	switch {
	case n.id == 3:
		return n.mesh.cutFromThird
	case slices.Contains(n.mesh.cutFromThird, n.id):
		return []katakv.NodeID{3}
	}
	return nil
}

func (n *meshNode) Send(to katakv.NodeID, message wire.Message) bool {
	m := n.mesh
	decoded, err := wire.Decode(wire.Append(nil, message))
	if err != nil {
		m.t.Error(err)
	}
	m.mu.Lock()
	target, dropped := m.nodes[to], m.drop != nil && m.drop(to, message)
	dropped = dropped || slices.Contains(n.unreachableLocked(), to)
	m.mu.Unlock()
	if target != nil && !dropped {
		target.broker.Receive(n.id, decoded)
	}
	return true
}

func (n *meshNode) Broadcast(message wire.Message) int {
	peers, _ := n.Peers()
	for _, id := range peers {
		n.Send(id, message)
	}
	return len(peers)
}

func TestRestartedNodeGetsAllCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const channels = 2*wire.MaxTopicCounts + 1
		m := newMesh(t)
		for i := range channels {
			m.nodes[1].Subscribe(Channel, fmt.Sprint(i), listener(0))
		}
		m.nodes[1].AwaitAnnounced()
		m.nodes[2].Subscribe(Pattern, "7*", listener(0))
		m.nodes[2].AwaitAnnounced()
		m.want(3, "7", 2)
		m.restart(2)
		for i := range channels {
			m.want(2, fmt.Sprint(i), 1)
			m.want(3, fmt.Sprint(i), 1)
		}
	})
}

func TestSilentPeerDelaysSubscribersOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, start := newMesh(t), time.Now()
		m.nodes[3].Subscribe(Channel, "news", listener(0))
		m.nodes[3].AwaitAnnounced()
		m.change(func() { m.drop = func(to katakv.NodeID, _ wire.Message) bool { return to == 3 } })
		for i := range 10 {
			m.nodes[1].Subscribe(Channel, "news", listener(i))
			m.nodes[1].AwaitAnnounced()
		}
		if waited := time.Since(start); waited != ackTimeout {
			t.Errorf("subscribers waited %v, want %v", waited, ackTimeout)
		}
		m.want(2, "news", 11)
		m.change(func() { m.suspects = []katakv.NodeID{3} })
		time.Sleep(ackTimeout)
		m.want(2, "news", 10)
		m.change(func() { m.suspects, m.drop = nil, nil })
		time.Sleep(2 * ackTimeout)
		m.want(2, "news", 11)
		m.want(3, "news", 11)
	})
}

func TestCountsConvergeAfterLostMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		m.nodes[1].Subscribe(Channel, "steady", listener(0))
		m.nodes[1].AwaitAnnounced()
		steps, losses := rand.New(rand.NewPCG(require.Seed(t), 0)), rand.New(rand.NewPCG(require.Seed(t), 1))
		for range 50 {
			m.change(func() { m.drop = func(katakv.NodeID, wire.Message) bool { return losses.IntN(3) == 0 } })
			for range 40 {
				n, name, who := m.nodes[1+steps.IntN(3)], fmt.Sprint(steps.IntN(5)), listener(steps.IntN(3))
				switch step := steps.IntN(20); {
				case step == 0:
					m.restart(3)
				case step < 10:
					n.Unsubscribe(Channel, name, who)
				default:
					n.Subscribe(Channel, name, who)
				}
				time.Sleep(tickInterval / 2)
				m.want(2, "steady", 1) // also while node 1 sends its table again
			}
			m.change(func() { m.drop = nil })
			time.Sleep(3 * ackTimeout)
			for i := range 5 {
				name, total := fmt.Sprint(i), 0
				for _, n := range m.nodes[1:] {
					total += n.Count(Channel, name)
				}
				for _, n := range m.nodes[1:] {
					m.want(n.id, name, total)
				}
			}
		}
	})
}

func TestPatternsBeyondTheBudgetCountAsOneSubscriber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		m.nodes[1].Subscribe(Pattern, "*"+strings.Repeat("a", 30_000)+"b", listener(0))
		m.nodes[1].AwaitAnnounced()
		m.want(2, "a", 0)
		m.want(2, strings.Repeat("a", 60_000), 1)
	})
}
