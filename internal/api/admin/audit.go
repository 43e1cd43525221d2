package admin

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// newAudit converts the report of a shard's audit into the admin API's response. It has one row for each voter, with
// its node, its checksum if it has reported one, and whether that differs from the majority's.
func newAudit(shard katakv.ShardID, report *internode.AuditReport, m *placement.Map) *adminapi.Audit {
	verdict := report.Verdict()
	a := &adminapi.Audit{
		Shard: shard, Index: report.Index, Complete: verdict.Complete, Undecided: verdict.Undecided,
		Replicas: []adminapi.AuditReplica{},
	}
	rows := make(map[katakv.ReplicaID]*adminapi.AuditReplica, len(report.Voters))
	for _, id := range report.Voters {
		a.Replicas = append(a.Replicas, adminapi.AuditReplica{Replica: id})
	}
	for i := range a.Replicas {
		row := &a.Replicas[i]
		rows[row.Replica] = row
		if s := m.Shard(shard); s != nil {
			r, _ := s.Replica(row.Replica)
			row.Node = r.Node
		}
	}
	for _, s := range report.Sums {
		rows[s.Replica].Checksum, rows[s.Replica].DamagedIndexes = fmt.Sprintf("%016x", s.Sum), s.DamagedIndexes
	}
	for _, id := range verdict.Differ {
		rows[id].Differs = true
	}
	return a
}

// audit returns the HTTP handler that responds with the latest audit of the shard in ?shard=. If begin is set, the
// handler first starts a new audit. It does not wait for the result, so the response may be incomplete.
func (h *handler) audit(begin bool) http.HandlerFunc {
	return asJSON(func(_ http.ResponseWriter, r *http.Request) (any, error) {
		m := h.backend.Topology().Map
		if m == nil {
			return nil, router.ErrNoCluster
		}
		id, err := strconv.ParseUint(r.URL.Query().Get("shard"), 10, 64)
		shard := katakv.ShardID(id)
		if err != nil || m.Shard(shard) == nil {
			return nil, katakv.Errorf(katakv.CodeInvalid, "the parameter shard is missing or invalid: "+
				"give one such as ?shard=5; /v1/cluster lists the shards")
		}
		var begun katakv.Index
		if begin {
			begun, err = h.backend.Audit(shard)
		}
		var report internode.AuditReport
		if err == nil {
			report, err = h.backend.AuditReport(shard)
		}
		if err != nil {
			return nil, err
		}
		if report.Index < begun { // the leader is new and has not seen the audit yet
			report.Index, report.Sums = begun, nil
		}
		return newAudit(shard, &report, m), nil
	})
}

// writeFailure sends err as a JSON error response, with the HTTP status of its code. An error without a code counts as
// internal. For methods other than GET, the response also says whether the change may have been applied.
func writeFailure(w http.ResponseWriter, r *http.Request, err error) {
	var coded *katakv.Error
	if !errors.As(err, &coded) {
		coded = &katakv.Error{Code: katakv.CodeInternal, Message: err.Error()}
	}
	httpapi.NoteRefusal(w, coded)
	problem := httpapi.NewProblem(coded.Status(), coded.Code.String(), coded.Message)
	if r.Method != http.MethodGet {
		problem = httpapi.WriteProblemOf(coded)
	}
	if _, pending := errors.AsType[*affinity.HandOffError](err); pending {
		problem.Detail = string(adminapi.DetailHandOffPending)
	}
	problem.Write(w)
}
