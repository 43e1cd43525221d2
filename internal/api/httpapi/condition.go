package httpapi

import (
	"net/http"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command/kata"
)

// quote returns the entity tag of a revision.
func quote(revision string) string { return `"` + revision + `"` }

// conditionOf parses the If-Match and If-None-Match headers of a write into the condition that the shard checks.
// deletes is set for DELETE. It rejects conditions that it does not understand: ignoring one could overwrite what the
// client wants to keep.
func conditionOf(h http.Header, deletes bool) (c kata.Condition, err *katakv.Error) {
	match, noneMatch := h.Values("If-Match"), h.Values("If-None-Match")
	switch {
	case len(h.Values("If-Unmodified-Since")) > 0:
		return c, katakv.Errorf(katakv.CodeUnsupported,
			"If-Unmodified-Since is not supported: use If-Match with the ETag of a GET")
	case len(match)+len(noneMatch) > 1:
		return c, katakv.Errorf(katakv.CodeInvalid, "more than one condition: send one If-Match or one If-None-Match")
	case len(noneMatch) == 1 && !deletes && noneMatch[0] == "*":
		c.Absent = true
	case len(noneMatch) == 1 && !deletes:
		return c, katakv.Errorf(katakv.CodeInvalid,
			"If-None-Match of a PUT must be *, which requires an absent key: to overwrite a known revision, "+
				"use If-Match")
	case len(noneMatch) == 1:
		return c, katakv.Errorf(katakv.CodeInvalid, "If-None-Match is not supported for DELETE: use If-Match")
	case len(match) == 1 && match[0] == "*":
		c.Present = true
	case len(match) == 1:
		tag := match[0]
		revision, err := katakv.ParseRevision(strings.Trim(tag, `"`))
		if err != nil || tag != quote(revision.String()) {
			return c, katakv.Errorf(katakv.CodeInvalid,
				`If-Match %.40q is neither * nor one revision in quotes, such as "4711-0"`, tag)
		}
		c.Revision = revision
	}
	return c, nil
}

// matchesETag reports whether the lines of an If-Match or If-None-Match include the revision of an existing record.
// With weak, weak tags match too: a cache may have turned a strong one into a weak one.
func matchesETag(lines []string, revision katakv.Revision, weak bool) bool {
	for _, line := range lines {
		for tag := range strings.SplitSeq(line, ",") {
			tag = strings.TrimSpace(tag)
			if weak {
				tag = strings.TrimPrefix(tag, "W/")
			}
			if tag == "*" || tag == quote(revision.String()) {
				return true
			}
		}
	}
	return false
}
