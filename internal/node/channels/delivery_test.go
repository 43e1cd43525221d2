package channels

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// publish publishes through node 1 as a client does, and returns how long the reply is delayed.
func (m *mesh) publish(channel string) time.Duration {
	var audience Audience
	n, start := m.nodes[1], time.Now()
	n.Counts().Remote(Channel, []byte(channel), &audience)
	n.broker.Publish(Channel, []byte(channel), nil)
	n.broker.AwaitDelivery(m.t.Context(), audience)
	return time.Since(start)
}

func TestAudienceHasOtherNodesWithSubscribers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		m.nodes[1].Subscribe(Pattern, "*", listener(0))
		m.nodes[2].Subscribe(Channel, "news", listener(0))
		m.nodes[3].Subscribe(Pattern, "n*", listener(0))
		synctest.Wait()
		for channel, want := range map[string]Audience{"news": {2, 3}, "notes": {3}, "other": nil} {
			var got Audience
			for range 2 {
				m.nodes[1].Counts().Remote(Channel, []byte(channel), &got)
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("%s: got %v, want %v", channel, got, want)
			}
		}
	})
}

func TestPublishersWaitForDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const latency = ackTimeout / 4
		m := newMesh(t)
		m.nodes[3].Subscribe(Channel, "news", listener(0))
		m.nodes[3].AwaitAnnounced()
		m.change(func() {
			m.drop = func(to katakv.NodeID, message wire.Message) bool {
				_, isAnswer := message.(*wire.Subscriptions)
				if isAnswer {
					time.AfterFunc(latency, func() { m.nodes[to].broker.Receive(3, message) })
				}
				return isAnswer
			}
		})
		for channel, want := range map[string]time.Duration{"news": latency, "other": 0} {
			if got := m.publish(channel); got != want {
				t.Errorf("%s: the publisher waited %v, want %v", channel, got, want)
			}
		}
	})
}

func TestSilentPeerDelaysPublishersOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		m.nodes[3].Subscribe(Channel, "news", listener(0))
		m.nodes[3].AwaitAnnounced()
		for range 2 { // the second round shows that a peer which has recovered is waited for again
			m.change(func() { m.drop = func(to katakv.NodeID, _ wire.Message) bool { return to == 3 } })
			var waited time.Duration
			for range 10 {
				waited += m.publish("news")
				time.Sleep(ackTimeout)
			}
			if waited != ackTimeout {
				t.Errorf("publishers waited %v, want %v", waited, ackTimeout)
			}
			m.change(func() { m.drop = nil })
			time.Sleep(2 * ackTimeout)
		}
	})
}
