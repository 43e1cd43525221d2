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

// written collects which keys the leader's entries have changed, while clients somewhere keep values in caches.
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

// recordWritten adds the keys of an applied entry to the next report.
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

// reportWritten adds the report of this pass to out: one for each pass that has applied something, and a first one for
// each term.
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
