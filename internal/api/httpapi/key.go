package httpapi

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
)

// get answers GET and HEAD for a key.
func (x *exchange) get(key []byte) *Problem {
	if values := x.r.URL.Query(); values.Has(paramItems) || values.Has(paramStart) {
		return x.items(key)
	}
	problem := x.sendRecord(kata.GetRecord(key), "application/octet-stream")
	if problem != nil && problem.Code == katakv.CodeWrongType.String() {
		problem.Message += "; ask for its items, as in ?" + paramItems + "=100, or for a document at " + DocumentsPath
	}
	return problem
}

// sendRecord executes a read of a key and responds with its value, with the revision as ETag. It answers 412 if
// If-Match fails, 404 if the key is absent, and 304 if If-None-Match matches.
func (x *exchange) sendRecord(op command.Operation, contentType string) *Problem {
	if err := x.checkAccess(op); err != nil {
		return problemOf(err)
	}
	w, r, held := x.w, x.r, x.api.newShare()
	defer held.release()
	reply, problem := held.holdRead(r.Context(), func() *command.Reply { return x.executeAndDescribe(op) })
	if problem != nil {
		return problem
	}
	if reply.Kind == command.ReplyError {
		return problemOf(reply.Err)
	}
	record, found, err := kata.DecodeRecord(reply)
	if err != nil {
		return problemOf(katakv.Errorf(katakv.CodeInternal, "%v", err))
	}
	conditions := preconditionsOf(r.Header)
	switch {
	case !conditions.matchHolds(record.Revision):
		return conditions.failure(record.Revision)
	case !found:
		return absent()
	}
	h := w.Header()
	setRevision(h, record.Revision.String())
	h.Set("Cache-Control", "no-cache") // caches may store it, but must ask whether it has changed
	if record.ExpireAt != 0 {
		h.Set(headerExpires, formatExpires(record.ExpireAt))
	}
	if conditions.noneMatch.matchWeakly(record.Revision) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	h.Set("Content-Type", contentType)
	h.Set("Content-Length", strconv.Itoa(len(record.Value)))
	w.WriteHeader(http.StatusOK)
	if r.Method != http.MethodHead {
		_, _ = connectionWriter{x}.Write(record.Value) // an error means that the client has gone
	}
	return nil
}

func absent() *Problem { return NewProblem(http.StatusNotFound, codeNotFound, "there is no such key") }

// conditionFailed returns the 412 response for a conditional request. revision is the key's current one; zero: the key
// is absent.
func conditionFailed(revision katakv.Revision) *Problem {
	p := NewProblem(http.StatusPreconditionFailed, codeConditionFailed,
		"the condition does not hold: there is no such key")
	if revision != 0 {
		p.Revision = revision.String()
		p.Message = "the condition does not hold: the record is at revision " + p.Revision
	}
	return p
}

// put answers PUT for a key.
func (x *exchange) put(key []byte) *Problem {
	return x.storeBody(x.readRawValue, func(value []byte, c kata.Condition, e kata.Expiry) command.Operation {
		return kata.SetRecord(key, value, c, e)
	})
}

// storeBody answers PUT or PATCH: it gets the request body from read, executes the write that operation builds from it,
// and responds with the new revision.
func (x *exchange) storeBody(
	read func(*share) ([]byte, *Problem), operation func([]byte, kata.Condition, kata.Expiry) command.Operation,
) *Problem {
	conditions, idempotent, problem := x.writeOptions()
	if problem != nil {
		return problem
	}
	// Check the write without its value first, so that a forbidden request is rejected before its body is read.
	expiry, err := expiryOf(x.r.URL.Query())
	if err == nil {
		err = x.checkAccess(operation(nil, conditions.firstCondition(false), expiry))
	}
	if err != nil {
		return problemOf(err)
	}
	if x.r.Header.Get("Content-Range") != "" {
		return problemOf(katakv.Errorf(katakv.CodeInvalid, "Content-Range is not supported: send the complete value"))
	}
	held := x.api.newShare()
	defer held.release()
	value, problem := read(&held)
	if problem != nil {
		return problem
	}
	// The client decides how long the upload takes, and may have lost its permission meanwhile.
	err = x.refreshUser()
	if err != nil {
		return problemOf(err)
	}
	change, problem := x.writeIf(&conditions, idempotent, func(c kata.Condition) command.Operation {
		return operation(value, c, expiry)
	})
	if problem != nil {
		return problem
	}
	if change.Revision != 0 { // otherwise the expiry time was in the past, and there is no record
		setRevision(x.w.Header(), change.Revision.String())
	}
	writeJSON(x.w, http.StatusOK, revisionJSON(change))
	return nil
}

// revisionJSON returns the answer to a write: the revision of the record, if that exists.
func revisionJSON(change kata.Change) []byte {
	if change.Revision == 0 {
		return []byte("{}")
	}
	return []byte(`{"revision":"` + change.Revision.String() + `"}`)
}

// delete answers DELETE for a key.
func (x *exchange) delete(key []byte) *Problem {
	return x.remove(func(c kata.Condition) command.Operation { return kata.DeleteRecord(key, c) })
}

// remove answers DELETE: it executes the deletion that operation builds from the request's condition, and responds with
// 204.
func (x *exchange) remove(operation func(kata.Condition) command.Operation) *Problem {
	conditions, idempotent, problem := x.writeOptions()
	if problem != nil {
		return problem
	}
	change, problem := x.writeIf(&conditions, idempotent, operation)
	if problem != nil {
		return problem
	}
	if change.Revision != 0 { // only a part of a JSON document was deleted, so the key has a new revision
		setRevision(x.w.Header(), change.Revision.String())
	}
	x.w.WriteHeader(http.StatusNoContent)
	return nil
}

// writeOptions parses the preconditions and the request id in the headers of a write.
func (x *exchange) writeOptions() (p preconditions, idempotent *command.Idempotent, problem *Problem) {
	p, err := writePreconditionsOf(x.r.Header)
	if err == nil {
		idempotent, err = requestIDOf(x.r.Header)
	}
	if err != nil {
		return p, nil, problemOf(err)
	}
	return p, idempotent, nil
}

// limits returns the limits for keys and values of the cluster.
func (x *exchange) limits() command.Limits {
	limits := command.DefaultLimits()
	limits.MaxValueBytes = cmp.Or(x.topology.Map.Settings.MaxValueBytes, limits.MaxValueBytes)
	return limits
}

// write executes a write under the request id idempotent, which may be nil, if the user may, and decodes the result. An
// error says whether the write may have been applied.
func (x *exchange) write(op command.Operation, idempotent *command.Idempotent) (kata.Change, *Problem) {
	if err := x.checkAccess(op); err != nil {
		return kata.Change{}, problemOf(err)
	}
	op.Idempotent = idempotent
	reply := x.executeAndDescribe(op)
	if reply.Kind == command.ReplyError {
		return kata.Change{}, WriteProblemOf(reply.Err)
	}
	change, err := kata.DecodeChange(reply)
	if err != nil {
		return kata.Change{}, WriteProblemOf(katakv.Errorf(katakv.CodeInternal, "%v", err))
	}
	return change, nil
}
