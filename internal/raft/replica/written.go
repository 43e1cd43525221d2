package replica

import (
	"encoding/binary"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// maxWrittenBytes bounds the keys in one report. Beyond it the report says that any key may have changed.
const maxWrittenBytes = 1 << 20

// written collects which keys the leader's entries have changed, while clients of any node use client-side caching.
type written struct {
	wanted bool
	// next is the report under construction. Its Index is that of the last one.
	next wire.Written
}

// ReportWritten sets whether the replica reports the keys that it writes while it leads. Reports begin with the next
// pass.
func (r *Replica) ReportWritten(wanted bool) {
	if r.written.wanted != wanted {
		r.written = written{wanted: wanted}
		r.quiescence.wake()
	}
}

// recordWritten adds the keys that an applied entry has changed to the leader's next report, by which nodes invalidate
// client-side caches. If the keys cannot be listed or are too many, the report says that any key may have changed.
func (r *Replica) recordWritten(e *raftpb.Entry) {
	if !r.written.wanted || !r.raft.leads {
		return
	}
	w := &r.written.next
	known := logical.WrittenKeys(e.GetData(), func(key []byte) {
		w.Keys = append(binary.AppendUvarint(w.Keys, uint64(len(key))), key...)
	})
	if !known || len(w.Keys) > maxWrittenBytes {
		w.All = true
	}
}

// reportWritten adds to out the keys that the leader's entries have changed in this pass, for the invalidation of
// client-side caches. Each report covers the indexes after those of the previous one, so a receiver detects a lost
// report by the gap. The first report of a term has an empty range, and only sets the starting point.
func (r *Replica) reportWritten(out *Output) {
	if !r.written.wanted || !r.raft.leads {
		r.written.next = wire.Written{}
		return
	}
	w, term, applied := &r.written.next, katakv.Term(r.raft.BasicStatus().GetTerm()), r.raft.applied()
	if w.Term != term {
		w.Term, w.After = term, applied
	} else if w.After == applied {
		return
	}
	report := *w
	report.Shard, report.Index = r.raft.shard, applied
	if report.All {
		report.Keys = nil
	}
	out.Written = append(out.Written, report)
	*w = wire.Written{Term: term, After: applied}
}
