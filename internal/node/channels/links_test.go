package channels

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/testbed/require"
)

// recorder is a subscriber of numbered messages. Like a client, it gets nothing after a loss.
type recorder struct {
	mu   sync.Mutex
	got  []int
	lost bool
}

func (r *recorder) Push(m *Message) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.lost {
		number, _ := strconv.Atoi(string(m.Data))
		r.got = append(r.got, number)
	}
	return !r.lost
}

func (r *recorder) Lost() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lost = true
}

func (r *recorder) isLost() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lost
}

// want checks that the subscriber is connected, and has got exactly the messages from first up to end.
func (r *recorder) want(t *testing.T, first, end int) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	var want []int
	for number := first; number < end; number++ {
		want = append(want, number)
	}
	if r.lost || !slices.Equal(r.got, want) {
		t.Fatalf("got %v and lost=%v, want %d up to %d", r.got, r.lost, first, end)
	}
}

func (m *mesh) subscribe(id katakv.NodeID, kind Kind, name string) *recorder {
	r := new(recorder)
	m.nodes[id].Subscribe(kind, name, r)
	m.nodes[id].AwaitAnnounced()
	return r
}

// send publishes the numbers from first up to end through node 1.
func (m *mesh) send(channel string, first, end int) {
	for number := first; number < end; number++ {
		m.nodes[1].broker.Publish(Channel, []byte(channel), fmt.Append(nil, number))
	}
}

// cutOff partitions node 3 from these nodes, and heals its other links.
func (m *mesh) cutOff(from ...katakv.NodeID) { m.change(func() { m.cutFromThird = from }) }

func testMesh(t *testing.T, test func(t *testing.T, m *mesh)) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		time.Sleep(ackTimeout) // virtual time
		test(t, m)
	})
}

func TestMessagesTakeARelayAroundAPartition(t *testing.T) {
	testMesh(t, func(t *testing.T, m *mesh) {
		early := m.subscribe(3, Channel, "news")
		m.cutOff(1)
		m.send("news", 0, 100)
		time.Sleep(2 * maxRetention) // virtual time
		late := m.subscribe(3, Pattern, "n*")
		m.send("news", 100, 200)
		early.want(t, 0, 200)
		m.want(1, "news", 2)
		if got := m.nodes[1].broker.Subscriptions(t.Context(), Channel, []byte("*"), nil); got["news"] != 1 {
			t.Errorf("PUBSUB: got %v, want the subscriber of node 3", got)
		}

		m.cutOff()
		time.Sleep(ackTimeout) // virtual time
		m.change(func() {
			m.drop = func(_ katakv.NodeID, message wire.Message) bool {
				if _, isRelayed := message.(*wire.Relayed); isRelayed {
					t.Error("a relay is used after the partition")
				}
				return false
			}
		})
		m.send("news", 200, 300)
		early.want(t, 0, 300)
		late.want(t, 100, 300)
		time.Sleep(ackTimeout) // virtual time
		links := m.nodes[1].broker.links
		links.mu.Lock()
		defer links.mu.Unlock()
		if links.retained.bytes != 0 {
			t.Errorf("%d acknowledged bytes are retained", links.retained.bytes)
		}
	})
}

func TestOnlySubscribersThatMissedMessagesAreDisconnected(t *testing.T) {
	for name, lose := range map[string]func(m *mesh){
		"too old":   func(m *mesh) { m.send("news", 0, 1); time.Sleep(2 * maxRetention) }, // virtual time
		"too many":  func(m *mesh) { m.send("news", 0, meshRetainedBytes/recordHeaderBytes) },
		"too large": func(m *mesh) { m.nodes[1].broker.Publish(Channel, []byte("news"), make([]byte, meshRetainedBytes)) },
	} {
		t.Run(name, func(t *testing.T) {
			testMesh(t, func(t *testing.T, m *mesh) {
				missing := []*recorder{m.subscribe(3, Channel, "news"), m.subscribe(3, Pattern, "n*")}
				other, sharded := m.subscribe(3, Channel, "other"), m.subscribe(3, ShardChannel, "news")
				m.cutOff(1, 2)
				lose(m)
				m.send("other", 0, 5)
				m.cutOff()
				time.Sleep(ackTimeout) // virtual time
				if !missing[0].isLost() || !missing[1].isLost() {
					t.Error("a subscriber has missed messages, and is still connected")
				}
				other.want(t, 0, 5)
				sharded.want(t, 0, 0)
			})
		})
	}
}

func TestSparseMessagesAreRetainedForTheWholePeriod(t *testing.T) {
	testMesh(t, func(t *testing.T, m *mesh) {
		const messages = int((maxRetention - ackTimeout) / chunkPeriod)
		r := m.subscribe(3, Channel, "news")
		m.cutOff(1, 2)
		for number := range messages {
			m.send("news", number, number+1)
			time.Sleep(chunkPeriod) // virtual time
		}
		m.cutOff()
		time.Sleep(ackTimeout) // virtual time
		r.want(t, 0, messages)
	})
}

func TestLossOnCountlessChannelsDisconnectsAll(t *testing.T) {
	testMesh(t, func(t *testing.T, m *mesh) {
		first := m.subscribe(3, Channel, "0")
		m.cutOff(1, 2)
		for i := range meshRetainedBytes / recordHeaderBytes {
			m.send(fmt.Sprint(i), 0, 1)
		}
		m.cutOff()
		time.Sleep(ackTimeout) // virtual time
		if !first.isLost() {
			t.Error("the subscriber has missed a message, and is still connected")
		}
	})
}

func TestRestartsDisconnectNobodyAndRepeatNothing(t *testing.T) {
	testMesh(t, func(t *testing.T, m *mesh) {
		bystander := m.subscribe(2, Channel, "news")
		m.cutOff(1, 2)
		m.send("news", 0, 10)
		time.Sleep(2 * maxRetention) // virtual time
		m.send("news", 10, 20)
		m.restart(3)
		m.cutOff()
		fresh := m.subscribe(3, Channel, "news")
		time.Sleep(ackTimeout) // virtual time
		m.send("news", 20, 30)

		m.cutOff(1)
		m.restart(1)
		time.Sleep(ackTimeout) // virtual time
		m.send("news", 30, 40)
		bystander.want(t, 0, 40)
		fresh.want(t, 20, 40)
	})
}

func TestMessagesArriveOnceAndInOrderDespiteFaults(t *testing.T) {
	testMesh(t, func(t *testing.T, m *mesh) {
		const rounds, burst = 400, 3 // shorter than maxRetention, so that no order of faults excuses a loss
		steps, losses := rand.New(rand.NewPCG(require.Seed(t), 0)), rand.New(rand.NewPCG(require.Seed(t), 1))
		second, third := m.subscribe(2, Channel, "news"), m.subscribe(3, Channel, "news")
		m.change(func() { m.drop = func(katakv.NodeID, wire.Message) bool { return losses.IntN(10) == 0 } })
		for round := range rounds {
			if steps.IntN(10) == 0 {
				m.cutOff([][]katakv.NodeID{nil, {1}, {2}, {1, 2}}[steps.IntN(4)]...)
			}
			m.send("news", round*burst, (round+1)*burst)
			time.Sleep(tickInterval / 3) // virtual time
		}
		m.change(func() { m.drop, m.cutFromThird = nil, nil })
		time.Sleep(2 * ackTimeout) // virtual time
		second.want(t, 0, rounds*burst)
		third.want(t, 0, rounds*burst)
	})
}
