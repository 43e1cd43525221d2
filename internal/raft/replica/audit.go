package replica

import (
	"encoding/binary"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// An audit compares the states of a shard's replicas while they serve requests. An entry that changes nothing marks an
// index. Each replica that applies the entry keeps a snapshot of its engine at that index, whose checksum is computed
// outside the core:
//
//	entry applied -> Output.Audits -> checksum -> Replica.Audited -> sent to the leader -> Output.Verdicts
//
// No replica waits for another. If a checksum is lost, the report lacks it until the next audit. When the leader
// changes, members send their checksums to the new one.

// Audit asks for the checksum of a shard's state in View. Report it with [Replica.Audited]. The receiver owns View and
// must close it.
type Audit struct {
	Shard   katakv.ShardID
	Replica katakv.ReplicaID
	Index   katakv.Index
	View    engine.Snapshot
}

// Verdict is what a leader concludes from an audit. There is another one each time that the conclusion changes.
type Verdict struct {
	Shard katakv.ShardID
	internode.AuditReport
	internode.Verdict
}

// audit is the newest audit that a replica knows of.
type audit struct {
	index katakv.Index
	// voters are the replicas whose checksums count. They are recorded at the start, since a replica that differs may
	// be removed before others have answered.
	voters []katakv.ReplicaID
	sums   map[katakv.ReplicaID]uint64
	// view is the state at index, until the next Finish hands it out.
	view engine.Snapshot
	// newVerdict is a new verdict, until the next Finish hands it out; lastVerdict is the one before.
	newVerdict  *Verdict
	lastVerdict internode.Verdict
}

// beginAudit takes a snapshot of the state at index, whose entry marks an audit. It first commits w, since the engine
// must hold exactly what is applied.
func (r *Replica) beginAudit(index katakv.Index, w *kv.Writer) error {
	if err := w.Commit(); err != nil {
		return fmt.Errorf("commit what comes before an audit: %w", err)
	}
	r.newAudit(index)
	if index < r.audit.index { // members that are ahead have sent checksums of a later audit
		return nil
	}
	r.closeAudit() // of two audits in one pass only the later one counts
	r.audit.view = r.cfg.Engine.NewSnapshot()
	return nil
}

// newAudit begins the audit at index, unless it is under way or a later one is. It forgets the earlier audit.
func (r *Replica) newAudit(index katakv.Index) {
	if index > r.audit.index {
		r.audit.index, r.audit.voters = index, r.Voters()
		r.audit.sums, r.audit.lastVerdict = make(map[katakv.ReplicaID]uint64), internode.Verdict{}
	}
}

// closeAudit closes the snapshot that no Finish has handed out yet.
func (r *Replica) closeAudit() {
	if r.audit.view != nil {
		_ = r.audit.view.Close() // the snapshot is only read, so an error loses nothing
		r.audit.view = nil
	}
}

// finishAudit hands out the state whose checksum is wanted, and a new verdict.
func (r *Replica) finishAudit(out *Output) {
	if r.audit.view != nil {
		out.Audits = append(out.Audits, Audit{Shard: r.shard, Replica: r.id, Index: r.audit.index, View: r.audit.view})
		r.audit.view = nil
	}
	if r.audit.newVerdict != nil {
		out.Verdicts = append(out.Verdicts, *r.audit.newVerdict)
		r.audit.newVerdict = nil
	}
}

// Audited records the checksum of this replica's state at an index, and sends it to the leader.
func (r *Replica) Audited(index katakv.Index, sum uint64) {
	r.noteChecksum(r.id, index, sum)
	r.sendChecksum()
}

// noteChecksum records the checksum of a member, which may have applied more than this replica.
func (r *Replica) noteChecksum(member katakv.ReplicaID, index katakv.Index, sum uint64) {
	r.newAudit(index)
	if index == r.audit.index && slices.Contains(r.audit.voters, member) {
		r.audit.sums[member] = sum
		r.updateVerdict()
	}
}

// updateVerdict derives the verdict from the checksums, if this replica leads, and keeps it for Finish if it has
// changed.
func (r *Replica) updateVerdict() {
	if !r.leads || r.audit.index == 0 {
		return
	}
	report := r.auditReport()
	verdict, last := report.Verdict(), &r.audit.lastVerdict
	if verdict.Complete != last.Complete || verdict.Undecided != last.Undecided ||
		!slices.Equal(verdict.Differ, last.Differ) {
		r.audit.lastVerdict = verdict
		r.audit.newVerdict = &Verdict{Shard: r.shard, AuditReport: report, Verdict: verdict}
	}
}

// auditReport returns what this replica knows of the newest audit.
func (r *Replica) auditReport() internode.AuditReport {
	report := internode.AuditReport{Index: r.audit.index, Voters: r.audit.voters}
	for _, id := range report.Voters {
		if sum, ok := r.audit.sums[id]; ok {
			report.Sums = append(report.Sums, internode.AuditSum{Replica: id, Sum: sum})
		}
	}
	return report
}

// sumMark begins the context of a message that sends a checksum to the leader. The index and the checksum follow. The
// message has the type of an answer to a question (see questions.go), which Raft never sees.
const (
	sumMark         = "audit"
	sumContextBytes = len(sumMark) + 16
)

// sendChecksum sends the checksum of this replica's state to the leader, if there is one.
func (r *Replica) sendChecksum() {
	sum, ok := r.audit.sums[r.id]
	if !ok || r.leads || r.leader == 0 {
		return
	}
	context := binary.BigEndian.AppendUint64([]byte(sumMark), uint64(r.audit.index))
	r.replies = append(r.replies, &raftpb.Message{
		Type: raftpb.MsgReadIndexResp.Enum(), From: new(uint64(r.id)), To: new(uint64(r.leader)),
		Context: binary.BigEndian.AppendUint64(context, sum),
	})
}

// handleChecksum handles m if it contains a member's checksum, and reports whether it did.
func (r *Replica) handleChecksum(m *raftpb.Message) bool {
	context := m.GetContext()
	if len(context) != sumContextBytes || string(context[:len(sumMark)]) != sumMark {
		return false
	}
	numbers := context[len(sumMark):]
	r.noteChecksum(katakv.ReplicaID(m.GetFrom()),
		katakv.Index(binary.BigEndian.Uint64(numbers)), binary.BigEndian.Uint64(numbers[8:]))
	return true
}

// Quarantine marks the state of this replica as damaged, for good. From then on it refuses all requests and sends no
// snapshots. Its log is still correct: so it votes, acknowledges entries, and leads if it must, until another replica
// has the same log.
func (r *Replica) Quarantine(out *Output) {
	if r.quarantined {
		return
	}
	r.quarantined = true
	r.refuseAll("the state of the leader turned out to be damaged", out)
	r.RenewTicket()
}
