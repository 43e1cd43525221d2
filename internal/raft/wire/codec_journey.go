package wire

import (
	"encoding/binary"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
)

// appendReport encodes the request trace (journey) that a node returns with its reply to a forwarded request:
//
//	count [dropped] (uvarints), and for each step
//	kind(1 B) role(1 B) later node shard peer term index (uvarints) code(1 B)
//
// where later is the time since the previous step, in nanoseconds. A report without steps is only a count of 0.
func appendReport(dst []byte, r *journey.Report) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(r.Steps)))
	if len(r.Steps) == 0 {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(r.Dropped))
	before := time.Duration(0)
	for i := range r.Steps {
		s := &r.Steps[i]
		dst = append(dst, byte(s.Kind), byte(s.Role))
		dst = appendUvarints(dst,
			uint64(s.At-before), uint64(s.Node), uint64(s.Shard), uint64(s.Peer), uint64(s.Term), uint64(s.Index))
		dst = append(dst, byte(s.Code))
		before = s.At
	}
	return dst
}

// report decodes the request trace (journey) in the reply to a forwarded request. Each step's time is encoded relative
// to the step before it.
func (d *decoder) report() journey.Report {
	var r journey.Report
	count := d.count(journey.MaxSteps)
	if count == 0 {
		return r
	}
	r.Steps, r.Dropped = make([]journey.Step, 0, count), int(d.uint32())
	before := time.Duration(0)
	for range count {
		s := d.step(before)
		before = s.At
		r.Steps = append(r.Steps, s)
	}
	return r
}

// maxReportTime bounds the times of a report. No request takes as long.
const maxReportTime = 24 * time.Hour

// step decodes one step of a request trace. before is the time of the previous step, to which this one's is relative.
func (d *decoder) step(before time.Duration) journey.Step {
	s := journey.Step{Kind: journey.Kind(d.byte()), Role: journey.Role(d.byte())}
	later := d.uvarint()
	// Comparing before adding keeps a corrupt delta from overflowing.
	if later > uint64(maxReportTime-before) {
		d.fail("a step %d ns after the one before", later)
		return s
	}
	s.At = before + time.Duration(later)
	s.Node, s.Shard, s.Peer = katakv.NodeID(d.uvarint()), katakv.ShardID(d.uvarint()), katakv.NodeID(d.uvarint())
	s.Term, s.Index, s.Code = katakv.Term(d.uvarint()), katakv.Index(d.uvarint()), katakv.Code(d.byte())
	if !s.Kind.Valid() || !s.Role.Valid() || !s.Code.Valid() {
		d.fail("step of kind %d, role %d, code %d: a newer version sent it", s.Kind, s.Role, s.Code)
	}
	return s
}
