package wire

import (
	"encoding/binary"
	"time"
)

// Latency describes the speed of a node's disk and network. It is zero on a fast node, and below feature level 12.
type Latency struct {
	Disk, Network Speed
}

// Speed describes a disk or a network.
type Speed struct {
	// Typical is the duration of a log write or a round trip; zero if that is too short to matter.
	Typical time.Duration
	// Slow says that the node is much slower than its peers, or was until recently.
	Slow bool
}

// Slow reports whether the node should neither lead shards nor be the Sentinel master.
func (l Latency) Slow() bool { return l.Disk.Slow || l.Network.Slow }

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
