package internode

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// AuditReport is what the leader of a shard knows about its last audit: the checksum that the state of each voter
// had at one index of the log. See docs/decisions/0028.
type AuditReport struct {
	// Index is the one at which the states are compared; zero means that this leader knows of no audit.
	Index katakv.Index
	// Voters are all voters of the shard, by id.
	Voters []katakv.ReplicaID
	// Sums are the checksums that have been reported so far, in the order of Voters.
	Sums []AuditSum
}

// AuditSum is the checksum of a replica's state.
type AuditSum struct {
	Replica katakv.ReplicaID
	Sum     uint64
	// DamagedIndexes means that the replica has found damage in its search indexes, and is replacing them.
	DamagedIndexes bool
}

// Verdict is the result of an audit.
type Verdict struct {
	// Differ are the voters whose checksum differs from that of the majority.
	Differ []katakv.ReplicaID
	// Undecided means that no checksum has a majority of the voters, and that the missing reports cannot change that.
	Undecided bool
	// Complete means that every voter has reported its checksum.
	Complete bool
}

// Verdict compares the checksums that the voters of a shard have reported, to find replicas that have diverged. A
// checksum needs a majority of all voters, including those that have not reported yet. Without such a majority, no
// replica is blamed.
func (a *AuditReport) Verdict() Verdict {
	votes, most := make(map[uint64]int, len(a.Sums)), 0
	for _, s := range a.Sums {
		votes[s.Sum]++
		most = max(most, votes[s.Sum])
	}
	missing := len(a.Voters) - len(a.Sums)
	v := Verdict{Complete: missing == 0, Undecided: 2*(most+missing) <= len(a.Voters)}
	if 2*most <= len(a.Voters) {
		return v
	}
	for _, s := range a.Sums {
		if 2*votes[s.Sum] <= len(a.Voters) {
			v.Differ = append(v.Differ, s.Replica)
		}
	}
	return v
}

// AskAudit returns the operation that starts an audit of a shard, by marking an index in its log.
func AskAudit(shard katakv.ShardID) command.Operation {
	return command.New("beginaudit", syntax.Number(shard))
}

// AskAuditReport returns the operation that asks a shard's leader for its AuditReport.
func AskAuditReport(shard katakv.ShardID) command.Operation {
	return command.New("auditreport", syntax.Number(shard))
}

// IsAudit reports whether the operation starts an audit.
func IsAudit(op *command.Operation) bool { return op.Spec == auditSpec }

// AsksAudit reports whether the operation asks for an AuditReport.
func AsksAudit(op *command.Operation) bool { return op.Spec == auditReportSpec }

var auditSpec = &command.Spec{
	Name: "beginaudit", Arity: 2, Target: command.TargetShard, Flags: command.SpecWrite,
	Exec: func(tx command.Tx, _ [][]byte) command.Reply {
		tx.Internode().(Shard).BeginAudit()
		return command.OKReply()
	},
	Options: checkShard,
}

var auditReportSpec = &command.Spec{
	Name: "auditreport", Arity: 2, Target: command.TargetShard, Flags: command.SpecReadOnly | command.SpecAsksLeader,
	Options: checkShard,
}

var _ = Commands.AddInternal(auditSpec, auditReportSpec)

// Reply returns the report as a reply: an array of the index, the voters, the replicas that have answered, and their
// checksums. If any of them had damaged search indexes, those replicas follow.
func (a *AuditReport) Reply() command.Reply {
	reported, sums := make([]katakv.ReplicaID, len(a.Sums)), make([]command.Reply, len(a.Sums))
	var damaged []katakv.ReplicaID
	for i, s := range a.Sums {
		if reported[i], sums[i] = s.Replica, command.IntReply(int64(s.Sum)); s.DamagedIndexes {
			damaged = append(damaged, s.Replica)
		}
	}
	reply := command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
		command.IntReply(int64(a.Index)), replicaIDs(a.Voters), replicaIDs(reported),
		{Kind: command.ReplyArray, Array: sums},
	}}
	if damaged != nil {
		reply.Array = append(reply.Array, replicaIDs(damaged))
	}
	return reply
}

// DecodeAuditReport decodes a shard leader's reply to [AskAuditReport]; see [AuditReport.Reply]. The fifth element is
// present only if some replicas have damaged search indexes. Any other reply is an error that wraps
// [command.ErrMalformed].
func DecodeAuditReport(r *command.Reply) (AuditReport, error) {
	if r.Kind != command.ReplyArray || len(r.Array) < 4 || r.Array[0].Kind != command.ReplyInt || r.Array[0].Int < 0 {
		return AuditReport{}, command.Malformed("reply of kind %d is no report of an audit", r.Kind)
	}
	a := AuditReport{Index: katakv.Index(r.Array[0].Int)}
	var reported, damaged []katakv.ReplicaID
	var err error
	if a.Voters, err = decodeReplicaIDs(&r.Array[1]); err != nil {
		return AuditReport{}, err
	}
	if reported, err = decodeReplicaIDs(&r.Array[2]); err != nil {
		return AuditReport{}, err
	}
	if len(r.Array) > 4 {
		if damaged, err = decodeReplicaIDs(&r.Array[4]); err != nil {
			return AuditReport{}, err
		}
	}
	sums := &r.Array[3]
	if sums.Kind != command.ReplyArray || len(sums.Array) != len(reported) {
		return AuditReport{}, command.Malformed("%d checksums of %d replicas", len(sums.Array), len(reported))
	}
	for i, id := range reported {
		if sums.Array[i].Kind != command.ReplyInt {
			return AuditReport{}, command.Malformed("reply of kind %d is no checksum", sums.Array[i].Kind)
		}
		a.Sums = append(a.Sums, AuditSum{id, uint64(sums.Array[i].Int), slices.Contains(damaged, id)})
	}
	return a, nil
}
