package httpapi

import (
	"fmt"
	"net/http"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/listing"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
)

// rangeDeletion is the answer to DELETE /v1/kv.
type rangeDeletion struct {
	Deleted int64 `json:"deleted"`
	Atomic  bool  `json:"atomic"`
}

var errStepsWithRequestID = katakv.Errorf(katakv.CodeInvalid, "a deletion in steps takes no %s or %s: "+
	"omit them, or delete atomically under one hash tag", headerRequestID, headerJourney)

// deleteRange answers DELETE /v1/kv. By default it is atomic if the range is in one slot.
func (x *exchange) deleteRange() *Problem {
	p, err := x.deletionParameters()
	if err != nil {
		return problemOf(err)
	}
	idempotent, err := requestIDOf(x.r.Header)
	if err != nil {
		return problemOf(err)
	}
	keys := p.keys()
	isInOneSlot := keys.Slots(x.database).Len() == 1
	result := rangeDeletion{Atomic: p.is("atomic", "true") || isInOneSlot && !p.is("atomic", "false")}
	if !result.Atomic && (idempotent != nil || x.journey != nil) {
		return problemOf(errStepsWithRequestID)
	}
	op := kata.DeleteRange(keys, !result.Atomic)
	op.Idempotent = idempotent
	err = x.checkAccess(op)
	if err != nil {
		return problemOf(err)
	}
	var problem *Problem
	if result.Atomic {
		result.Deleted, problem = x.deleteAtomically(op)
	} else {
		result.Deleted, problem = x.deleteInSteps(keys, op)
	}
	if problem == nil {
		writeJSON(x.w, http.StatusOK, encode(result))
	}
	return problem
}

// deletionParameters returns the parameters of a valid deletion. It refuses conditions and a body: to ignore them could
// delete more than the client means.
func (x *exchange) deletionParameters() (rangeParameters, *katakv.Error) {
	p, err := rangeParametersOf(x.r.URL.RawQuery, "atomic")
	if err == nil {
		err = p.checkChoice("atomic", "true", "false")
	}
	if err == nil {
		err = p.keys().CheckDeletion()
	}
	if err != nil {
		return nil, err
	}
	conditions, err := writePreconditionsOf(x.r.Header)
	level := x.topology.Map.FeatureLevel
	switch {
	case err != nil || conditions.match.given || conditions.noneMatch.given:
		return nil, katakv.Errorf(katakv.CodeInvalid, "the deletion of a range takes no condition: omit the If- header")
	case x.r.ContentLength != 0:
		return nil, katakv.Errorf(katakv.CodeInvalid, "the deletion of a range takes no body: put the range in the URL")
	case level < feature.KeyRanges:
		return nil, command.FeatureLevelError("the deletion of a range", feature.KeyRanges, level)
	}
	return p, nil
}

func (x *exchange) deleteAtomically(op command.Operation) (deleted int64, _ *Problem) {
	reply := x.executeAndDescribe(op)
	if reply.Err == nil {
		return reply.Int, nil
	}
	problem := WriteProblemOf(reply.Err)
	if reply.Err.Code == katakv.CodeTooLarge || reply.Err.Code == katakv.CodeCrossSlot {
		problem.Message += " (atomic=false)"
	}
	return 0, problem
}

// deleteInSteps lists a range, and deletes it page by page. check is the operation that tests whether that is allowed.
func (x *exchange) deleteInSteps(keys keyrange.Range, check command.Operation) (deleted int64, _ *Problem) {
	err := x.execute(check).Reply.Err
	if err != nil {
		return 0, problemOf(err)
	}
	x.consistency = katakv.Consistency{} // a stale listing would leave keys behind
	held := x.api.newShare()
	query := keyrange.Query{Range: keys, Order: keyrange.Stored, KeysOnly: true}
	l, err := listing.New(x.r.Context(), x.listingConfig(&held, new(freshness)), query, nil)
	if err != nil {
		return 0, problemOf(err)
	}
	defer l.Close()
	hasWritten := false
	for err == nil && !l.Done() {
		var page []keyrange.Record
		page, err = x.nextPageToDelete(l, check)
		if len(page) > 0 {
			reply := x.execute(deletionOf(page)).Reply
			deleted, err, hasWritten = deleted+reply.Int, reply.Err, true
		}
	}
	x.w.Header().Set(headerSession, x.token())
	if err == nil {
		return deleted, nil
	}
	problem := problemOf(err)
	if hasWritten {
		problem.Outcome = unknown
		problem.Message += fmt.Sprintf("; at least %d keys were deleted: repeat the request for the rest", deleted)
	}
	return deleted, problem
}

// nextPageToDelete checks the user's permission for each page, because a deletion can last long.
func (x *exchange) nextPageToDelete(l *listing.Listing, check command.Operation) ([]keyrange.Record, *katakv.Error) {
	err := x.refreshUser()
	if err == nil {
		err = x.checkAccess(check)
	}
	if err != nil {
		return nil, err
	}
	return l.Next(x.user)
}

// deletionOf returns the DEL of a page, which needs no transaction.
func deletionOf(page []keyrange.Record) command.Operation {
	keys := make([][]byte, len(page))
	for i := range page {
		keys[i] = page[i].Key
	}
	op := command.New("del", keys...)
	op.PerShard = true
	return op
}
