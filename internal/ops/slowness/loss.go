package slowness

import (
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// A node becomes lossy above lossyPercent. A write needs several packets, and each lost one can delay it by TCP's
	// retransmission timeout of 200 ms. Round trips of probes hardly show that: the next probe reveals a loss at once.
	lossyPercent = 3
	// A node recovers at up to tolerablePercent, and does not gossip such a loss.
	tolerablePercent = 2
)

// loss is the packet loss of a node's network, and the verdict on it.
type loss struct {
	verdict
	// percent is the loss that is gossiped.
	percent uint32
	// counters has each peer's packet counters of the last windowSteps intervals, oldest first.
	counters map[katakv.NodeID][]wire.Packets
}

// step compares this node's packet loss with the losses that its peers have gossiped. As with round trips, its own is
// the lower median over the peers, so a single lossy peer does not make this node look lossy.
func (l *loss) step(peers []Peer) {
	l.record(peers)
	if len(peers) == 0 {
		return
	}
	measured, reported := make([]float64, len(peers)), make([]float64, len(peers))
	for i, p := range peers {
		measured[i], reported[i] = lossPercent(l.counters[p.Node]), float64(p.Latency.Reliability.LossPercent)
	}
	own, usual := lowerMedian(measured), upperMedian(reported)
	l.percent = 0
	if own > tolerablePercent {
		l.percent = uint32(math.Round(own))
	}
	if l.slow {
		l.awaitRecovery(own <= max(tolerablePercent, recoveredFactor*usual))
	} else {
		l.awaitSlowness(len(peers) >= minPeers && own > max(lossyPercent, slowFactor*usual))
	}
}

// record adds the peers' counters. It forgets those of a replaced connection, and of a peer that does not answer: what
// is lost during an outage is not held against a node twice.
func (l *loss) record(peers []Peer) {
	counters := make(map[katakv.NodeID][]wire.Packets, len(peers))
	for _, p := range peers {
		history := l.counters[p.Node]
		if len(history) > 0 && restarted(history[len(history)-1], p.Packets) {
			history = nil
		}
		if len(history) > windowSteps {
			history = slices.Delete(history, 0, 1)
		}
		counters[p.Node] = append(history, p.Packets)
	}
	l.counters = counters
}

func restarted(before, now wire.Packets) bool {
	return now.Sent.Total < before.Sent.Total || now.Received.Total < before.Received.Total
}

// lossPercent returns the loss between the first and the last counters, in the worse direction.
func lossPercent(history []wire.Packets) float64 {
	first, last := history[0], history[len(history)-1]
	return max(percentLost(first.Sent, last.Sent), percentLost(first.Received, last.Received))
}

func percentLost(first, last wire.PacketCount) float64 {
	// Lost falls when a retransmission turns out to have been needless.
	if last.Lost <= first.Lost || last.Total == first.Total {
		return 0
	}
	return 100 * min(1, float64(last.Lost-first.Lost)/float64(last.Total-first.Total))
}
