package client

import (
	"strconv"
	"time"

	"github.com/katakv/katakv"
)

// Record is a value with the revision of the write that it comes from.
type Record struct {
	// Revision identifies the write; zero if the key is absent.
	Revision katakv.Revision
	Value    []byte
	// ExpiresAt is when the key expires, by the cluster's clock; zero if it never does.
	ExpiresAt time.Time
}

// Change is the result of a conditional write.
type Change struct {
	// Applied reports whether the condition held; for a deletion, also that the key existed.
	Applied bool
	// Revision is that of the current record; zero if the key is absent.
	Revision katakv.Revision
}

// Condition is the condition of a conditional write, or of [Batch.Require]. The zero value always holds.
type Condition struct{ word string }

// IfRevision holds if the record still has that revision: nobody has written it since. Revision zero means an absent
// key, as in a [Record].
func IfRevision(revision katakv.Revision) Condition {
	if revision == 0 {
		return IfAbsent()
	}
	return Condition{revision.String()}
}

// IfAbsent holds if the key does not exist. Deletions refuse it.
func IfAbsent() Condition { return Condition{"ABSENT"} }

// IfPresent holds if the key exists, whatever its value.
func IfPresent() Condition { return Condition{"PRESENT"} }

// IfValue holds if the key is a string with that value, of up to 64 KiB. Like the next three conditions, it needs the
// permission to read the key, and holds for no collection or JSON document.
func IfValue(value []byte) Condition { return Condition{"=" + string(value)} }

// IfNotValue holds if the key is absent, or is a string with another value.
func IfNotValue(value []byte) Condition { return Condition{"!=" + string(value)} }

// IfAtLeast holds if the value is an integer of at least n. An absent key counts as 0, as for [Commands.IncrBy].
func IfAtLeast(n int64) Condition { return Condition{">=" + strconv.FormatInt(n, 10)} }

// IfAtMost holds if the value is an integer of at most n. An absent key counts as 0.
func IfAtMost(n int64) Condition { return Condition{"<=" + strconv.FormatInt(n, 10)} }

func (c Condition) words() [][]byte {
	if c.word == "" {
		return nil
	}
	return text("IF", c.word)
}
