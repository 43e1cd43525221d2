package command

// Evidence is the kind of reply which proves that a write has modified its key. Zero means that none does.
type Evidence uint8

// The kinds of evidence.
const (
	EvidenceSuccess  Evidence = iota + 1 // any reply but an error
	EvidenceOK                           // OK
	EvidencePositive                     // a number above zero, or true
	EvidenceCount                        // the number of the command's keys
	EvidenceElement                      // a string, or an array that is not empty
)

// Modified reports whether a reply proves that the operation has modified its i-th key. If it returns false, the key
// may or may not have changed. CLIENT TRACKING with NOLOOP uses it to recognize a client's own writes.
func (op *Operation) Modified(i int, reply *Reply) bool {
	if reply.Kind == ReplyError || i > 0 && op.Spec.Join == JoinNone { // further keys are sources
		return false
	}
	switch op.Spec.Evidence {
	case EvidenceSuccess:
		return true
	case EvidenceOK:
		return reply.Kind == ReplyOK
	case EvidencePositive:
		return (reply.Kind == ReplyInt || reply.Kind == ReplyBool) && reply.Int > 0
	case EvidenceCount:
		// A lower count does not say which of the keys were modified.
		return reply.Int == int64(op.NumKeys())
	case EvidenceElement:
		return reply.Kind == ReplyBulk || len(reply.Array) > 0
	}
	return false
}
