package subcode

import "github.com/katakv/katakv"

const shift = 6

// The subcodes. None of these operations was applied.
const (
	// Overdue is a write that the leader could not propose before its deadline.
	Overdue = katakv.CodeClusterDown | 1<<shift
	// Reserved is a write that waited for a reserved key until its deadline.
	Reserved = katakv.CodeTryAgain | 1<<shift
	// LacksSlots is an operation that needs keys outside the slots that it may use.
	LacksSlots = katakv.CodeInvalid | 1<<shift
	// NoAccessHistory is a question about the use of a key that this replica does not record.
	NoAccessHistory = katakv.CodeInvalid | 2<<shift
)

// Public returns the public code that c refines, or c itself.
func Public(c katakv.Code) katakv.Code { return c % (1 << shift) }

// Valid reports whether c is a public code or a subcode.
func Valid(c katakv.Code) bool {
	return c.Valid() || c == Overdue || c == Reserved || c == LacksSlots || c == NoAccessHistory
}
