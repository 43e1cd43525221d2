package wire

import (
	"encoding/binary"
	"time"
)

// Latency describes the speed of a node's disk and network. It is zero on a fast node.
type Latency struct {
	Disk, Network Speed
	Reliability   Reliability
}

// Speed describes a disk or a network.
type Speed struct {
	// Typical is the duration of a log write or a round trip; zero if that is too short to matter.
	Typical time.Duration
	// Slow says that the node is much slower than its peers, or was until recently.
	Slow bool
}

// Reliability describes the faults of a node's network.
type Reliability struct {
	// LossPercent is the share of packets that are lost; zero if that is too small to matter.
	LossPercent uint32
	// Outages is how often the node has recently lost contact with most of its partners.
	Outages uint32
	// Lossy says that the node loses far more packets than its peers, or did until recently. Flapping says that it has
	// had several more outages than they.
	Lossy, Flapping bool
}

// Slow reports whether the node should neither lead shards nor be the Sentinel master.
func (l Latency) Slow() bool {
	return l.Disk.Slow || l.Network.Slow || l.Reliability.Lossy || l.Reliability.Flapping
}

// A Latency is, for the disk and then for the network,
//
//	typical (uvarint, nanoseconds) slow(1 B)
func appendLatency(dst []byte, l Latency) []byte {
	for _, s := range [...]Speed{l.Disk, l.Network} {
		dst = appendBool(binary.AppendUvarint(dst, uint64(s.Typical)), s.Slow)
	}
	return dst
}

func (d *decoder) latency() Latency { return Latency{Disk: d.speed(), Network: d.speed()} }

func (d *decoder) speed() Speed { return Speed{Typical: time.Duration(d.uvarint()), Slow: d.bool()} }

// A Reliability is
//
//	loss-percent outages (uvarints) lossy(1 B) flapping(1 B)
func appendReliability(dst []byte, r Reliability) []byte {
	dst = appendUvarints(dst, uint64(r.LossPercent), uint64(r.Outages))
	return appendBool(appendBool(dst, r.Lossy), r.Flapping)
}

func (d *decoder) reliability() Reliability {
	return Reliability{LossPercent: d.uint32(), Outages: d.uint32(), Lossy: d.bool(), Flapping: d.bool()}
}
