package httpapi

import (
	"crypto/sha256"
	"net/http"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
)

// headerRevision repeats the revision of the ETag. A proxy that compresses a response may weaken or change its ETag,
// which If-Match then never matches.
const headerRevision = "Kata-Revision"

// setRevision sets the headers of a response that name the record's revision.
func setRevision(h http.Header, revision string) {
	h.Set("ETag", `"`+revision+`"`)
	h.Set(headerRevision, revision)
}

// entityTags is the value of If-Match or If-None-Match. Tags that are no revisions match nothing, and are left out.
type entityTags struct {
	given, wildcard bool
	// malformed is set if the header is empty, or is not a list of entity tags. The tags before the error are kept.
	malformed    bool
	strong, weak []katakv.Revision
}

// parseEntityTags parses the lines of a header (RFC 9110, section 8.8.3). A tag may contain commas, but no quotes.
func parseEntityTags(lines []string) entityTags {
	if len(lines) == 0 {
		return entityTags{}
	}
	const separators = ", \t"
	rest := strings.Trim(strings.Join(lines, ","), separators)
	tags := entityTags{given: true, wildcard: rest == "*", malformed: rest == ""}
	for rest != "" && !tags.wildcard {
		quoted, isWeak := strings.CutPrefix(rest, "W/")
		opened, isQuoted := strings.CutPrefix(quoted, `"`)
		tag, after, isClosed := strings.Cut(opened, `"`)
		after = strings.TrimLeft(after, " \t")
		isDelimited := after == "" || after[0] == ','
		if !isQuoted || !isClosed || !isDelimited {
			tags.malformed = true
			break
		}
		revision, err := katakv.ParseRevision(tag)
		switch {
		case err != nil:
		case isWeak:
			tags.weak = append(tags.weak, revision)
		default:
			tags.strong = append(tags.strong, revision)
		}
		rest = strings.TrimLeft(after, separators)
	}
	return tags
}

// matchStrongly and matchWeakly are the two comparisons of RFC 9110. revision is zero for an absent key.
func (t *entityTags) matchStrongly(revision katakv.Revision) bool {
	return revision != 0 && t.wildcard || slices.Contains(t.strong, revision)
}

func (t *entityTags) matchWeakly(revision katakv.Revision) bool {
	return t.matchStrongly(revision) || slices.Contains(t.weak, revision)
}

// preconditions are the If-Match and If-None-Match headers of a request (RFC 9110, section 13).
type preconditions struct{ match, noneMatch entityTags }

func preconditionsOf(h http.Header) preconditions {
	return preconditions{parseEntityTags(h.Values("If-Match")), parseEntityTags(h.Values("If-None-Match"))}
}

// writePreconditionsOf is preconditionsOf for a write. It rejects what it cannot evaluate: ignoring a condition could
// overwrite what the client wants to keep.
func writePreconditionsOf(h http.Header) (preconditions, *katakv.Error) {
	p := preconditionsOf(h)
	switch {
	case p.match.malformed, p.noneMatch.malformed:
		return p, katakv.Errorf(katakv.CodeInvalid,
			`If-Match and If-None-Match take either * or revisions in quotes, such as "4711-0"`)
	case len(h.Values("If-Unmodified-Since")) > 0 && !p.match.given: // If-Match takes its place
		return p, katakv.Errorf(katakv.CodeUnsupported,
			"If-Unmodified-Since is not supported: use If-Match with the ETag of a GET")
	}
	return p, nil
}

// matchHolds evaluates If-Match for a key at a revision, which is zero if the key is absent.
func (p *preconditions) matchHolds(revision katakv.Revision) bool {
	return !p.match.given || p.match.matchStrongly(revision)
}

// hold reports whether a write may change a key at a revision.
func (p *preconditions) hold(revision katakv.Revision) bool {
	return p.matchHolds(revision) && !p.noneMatch.matchWeakly(revision)
}

// failure returns the 412 response for a key at a revision.
func (p *preconditions) failure(revision katakv.Revision) *Problem {
	problem := conditionFailed(revision)
	if slices.Contains(p.match.weak, revision) && !p.matchHolds(revision) {
		problem.Message += ", but a weak ETag, as from a proxy that compresses responses, never satisfies If-Match: " +
			"send the value of " + headerRevision + ` in quotes, "` + problem.Revision + `"`
	}
	return problem
}

// firstCondition returns the condition that the shard checks in the first round of [exchange.writeIf]. Whenever it
// holds, the preconditions do.
func (p *preconditions) firstCondition(deletes bool) kata.Condition {
	switch {
	case !p.match.given && !p.noneMatch.given:
		return kata.Condition{}
	case p.match.wildcard && !p.noneMatch.given:
		return kata.Condition{Present: true}
	case p.noneMatch.wildcard && !p.match.given && !deletes:
		return kata.Condition{Absent: true}
	case len(p.match.strong) > 0 && p.hold(p.match.strong[0]):
		return kata.Condition{Revision: p.match.strong[0]}
	}
	return kata.Condition{Revision: katakv.MaxRevision} // no key has it, so the round only finds the current revision
}

var errContended = katakv.Errorf(katakv.CodeTryAgain,
	"the key keeps changing while its conditions are evaluated: retry, or send one revision in If-Match")

// writeIf executes the write that operation builds, if the preconditions hold. It returns a change that was applied, or
// else the response.
//
// A shard checks only one revision, or whether the key exists, which is all that most requests need. If that check
// fails, the shard returns the key's revision. Should the preconditions hold for it, as for the second tag of a list,
// the write is repeated on condition of that revision.
func (x *exchange) writeIf(
	p *preconditions, idempotent *command.Idempotent, operation func(kata.Condition) command.Operation,
) (kata.Change, *Problem) {
	deletes, began := x.r.Method == http.MethodDelete, clock.Monotonic()
	c := p.firstCondition(deletes)
	for {
		change, problem := x.write(operation(c), idempotent)
		switch {
		case problem != nil || change.Applied:
			return change, problem
		case !p.hold(change.Revision):
			return change, p.failure(change.Revision)
		case change.Revision == 0 && (deletes || c.Holds(0)):
			return change, absent()
		case c.Holds(change.Revision):
			return change, NewProblem(http.StatusNotFound, codeNotFound, "the path matches nothing in the document")
		case clock.Monotonic()-began > katakv.DefaultRequestTimeout:
			return change, problemOf(errContended)
		}
		c = kata.Condition{Revision: change.Revision, Absent: change.Revision == 0}
		if idempotent != nil {
			// Each round has its own id. A retry gets the stored reply of each round, and so takes the same rounds.
			id := sha256.Sum256(idempotent.ID)
			idempotent = &command.Idempotent{ID: id[:]}
		}
	}
}
