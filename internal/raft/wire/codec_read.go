package wire

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/katakv/katakv"
)

// appendConsistency encodes the consistency of a read:
//
//	level(1 B) replica(1 B) bound(uvarint, nanoseconds)
func appendConsistency(dst []byte, c katakv.Consistency) []byte {
	dst = appendBool(append(dst, byte(c.Level)), c.Replica)
	return binary.AppendUvarint(dst, uint64(c.Bound))
}

// consistency decodes the consistency that a forwarded read asks for: its level, whether any replica may answer, and
// the staleness bound.
func (d *decoder) consistency() katakv.Consistency {
	c := katakv.Consistency{Level: d.consistencyLevel(), Replica: d.bool()}
	bound := d.uvarint()
	if bound > uint64(katakv.MaxBound) {
		d.fail("bound of %d ns, limit %v", bound, katakv.MaxBound)
		return katakv.Consistency{}
	}
	c.Bound = time.Duration(bound)
	return c
}

// consistencyLevel decodes the read consistency level of a forwarded request or its reply. An unknown level makes the
// message malformed.
func (d *decoder) consistencyLevel() katakv.Level {
	level := katakv.Level(d.byte())
	if !level.Valid() {
		d.fail("level %d: a newer version sent it", level)
		return 0
	}
	return level
}

// age decodes the staleness of a forwarded reply. It is encoded plus one, so that zero stands for [katakv.UnknownAge].
func (d *decoder) age() time.Duration {
	n := d.uvarint()
	if n > math.MaxInt64 {
		d.fail("age of %d ns", n)
		return 0
	}
	return time.Duration(n) - 1
}
