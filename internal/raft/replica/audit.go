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
//	entry applied -> Output.Audits -> checksum -> Auditor.SetChecksum -> sent to the leader -> Output.Verdicts
//
// No replica waits for another. If a checksum is lost, the report lacks it until the next audit. When the leader
// changes, members send their checksums to the new one.

// Audit asks for the checksum of a shard's state in View. Report it with [Auditor.SetChecksum]. The receiver owns View
// and must close it.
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

// Auditor takes part in the newest audit that the replica knows of.
type Auditor struct {
	cfg  *Config
	raft *raftNode

	index katakv.Index
	// voters are the replicas whose checksums count. They are recorded at the start, since a replica that differs may
	// be removed before others have answered.
	voters []katakv.ReplicaID
	sums   map[katakv.ReplicaID]internode.AuditSum
	// view is the state at index, until the next Finish hands it out.
	view engine.Snapshot
	// newVerdict is a new verdict, until the next Finish hands it out; lastVerdict is the one before.
	newVerdict  *Verdict
	lastVerdict internode.Verdict
}

// begin starts this replica's part of an audit when the entry that marks it is applied. It takes an engine snapshot of
// the state at index, whose checksum is computed outside the core and compared with those of the other replicas.
func (a *Auditor) begin(index katakv.Index, w *kv.Writer) error {
	// All replicas must checksum the same state, so the snapshot must contain every entry up to this one.
	if err := w.Commit(); err != nil {
		return fmt.Errorf("commit pending writes before an audit: %w", err)
	}
	// This becomes the current audit, unless a later one is. The checksums of earlier audits are dropped.
	a.advance(index)
	if index < a.index { // members that are ahead have sent checksums of a later audit
		return nil
	}
	a.closeView() // of two audits in one pass only the later one counts
	a.view = a.cfg.Engine.NewSnapshot()
	return nil
}

// advance begins the audit at index, unless it is under way or a later one is. It forgets the earlier audit.
func (a *Auditor) advance(index katakv.Index) {
	if index > a.index {
		a.index, a.voters = index, replicaIDs(a.raft.conf().GetVoters())
		a.sums, a.lastVerdict = make(map[katakv.ReplicaID]internode.AuditSum), internode.Verdict{}
	}
}

// closeView closes the snapshot that no Finish has handed out yet.
func (a *Auditor) closeView() {
	if a.view != nil {
		_ = a.view.Close() // the snapshot is only read, so an error loses nothing
		a.view = nil
	}
}

// emitResults moves the audit's pending results to out: the engine snapshot whose checksum is to be computed outside
// the core, and a leader's new verdict on the checksums.
func (a *Auditor) emitResults(out *Output) {
	if a.view != nil {
		out.Audits = append(out.Audits, Audit{Shard: a.raft.shard, Replica: a.raft.id, Index: a.index, View: a.view})
		a.view = nil
	}
	if a.newVerdict != nil {
		out.Verdicts = append(out.Verdicts, *a.newVerdict)
		a.newVerdict = nil
	}
}

// SetChecksum records the checksum of this replica's state at an index, and sends it to the leader.
func (a *Auditor) SetChecksum(index katakv.Index, sum internode.AuditSum) {
	a.recordChecksum(index, sum)
	a.sendChecksum()
}

// recordChecksum records the checksum of a member, which may have applied more than this replica.
func (a *Auditor) recordChecksum(index katakv.Index, sum internode.AuditSum) {
	a.advance(index)
	if index == a.index && slices.Contains(a.voters, sum.Replica) {
		a.sums[sum.Replica] = sum
		a.updateVerdict()
	}
}

// updateVerdict compares the checksums that the leader has collected for the current audit: whether all have arrived,
// and which replicas differ. It queues the verdict for Finish only if it has changed.
func (a *Auditor) updateVerdict() {
	if !a.raft.leads || a.index == 0 {
		return
	}
	report := a.report()
	verdict, last := report.Verdict(), &a.lastVerdict
	if verdict.Complete != last.Complete || verdict.Undecided != last.Undecided ||
		!slices.Equal(verdict.Differ, last.Differ) {
		a.lastVerdict = verdict
		a.newVerdict = &Verdict{Shard: a.raft.shard, AuditReport: report, Verdict: verdict}
	}
}

// report returns the checksums of the newest audit that this replica has, in the order of the voters, so that the
// result does not depend on map order.
func (a *Auditor) report() internode.AuditReport {
	report := internode.AuditReport{Index: a.index, Voters: a.voters}
	for _, id := range report.Voters {
		if sum, ok := a.sums[id]; ok {
			report.Sums = append(report.Sums, sum)
		}
	}
	return report
}

// sumMark begins the context of a message that sends a checksum to the leader. The index and the checksum follow, and
// one more byte if search indexes were damaged. The message has the type of a read index response (see read_index.go),
// which Raft never sees.
const (
	sumMark         = "audit"
	sumContextBytes = len(sumMark) + 16
)

// sendChecksum sends a follower's checksum for the current audit to the leader, if it has both. Raft has no message
// type for that, so the checksum travels in the context of a MsgReadIndexResp, which [Auditor.handleChecksum]
// intercepts.
func (a *Auditor) sendChecksum() {
	sum, ok := a.sums[a.raft.id]
	if !ok || a.raft.leads || a.raft.leader == 0 {
		return
	}
	context := binary.BigEndian.AppendUint64([]byte(sumMark), uint64(a.index))
	context = binary.BigEndian.AppendUint64(context, sum.Sum)
	if sum.DamagedIndexes {
		context = append(context, 1)
	}
	a.raft.send(raftpb.MsgReadIndexResp, uint64(a.raft.leader), &raftpb.Message{Context: context})
}

// handleChecksum records a member's audit checksum if m carries one, and reports whether it did. Checksums share the
// message type MsgReadIndexResp with real read index responses, and are recognized by the prefix of their context. An
// extra byte after the index and the checksum means that the member's search indexes were damaged.
func (a *Auditor) handleChecksum(m *raftpb.Message) bool {
	context := m.GetContext()
	if len(context) < sumContextBytes || string(context[:len(sumMark)]) != sumMark {
		return false
	}
	numbers := context[len(sumMark):]
	a.recordChecksum(katakv.Index(binary.BigEndian.Uint64(numbers)), internode.AuditSum{
		Replica: katakv.ReplicaID(m.GetFrom()), Sum: binary.BigEndian.Uint64(numbers[8:]),
		DamagedIndexes: len(context) > sumContextBytes,
	})
	return true
}
