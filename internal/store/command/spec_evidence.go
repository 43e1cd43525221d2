package command

// writeEvidence says which reply to a command proves that it has modified its key.
var writeEvidence = ByCommand(map[string]string{
	"positive": "expire expireat persist pexpire pexpireat",
	"count":    "del unlink",
})

// Modified reports whether a reply proves that the operation has modified its i-th key. If it returns false, the key
// may or may not have changed. CLIENT TRACKING with NOLOOP uses it to recognize a client's own writes. writeEvidence
// names the kind of reply that is proof for each command.
func (op *Operation) Modified(i int, reply *Reply) bool {
	if reply.Kind == ReplyError || i > 0 && op.Spec.Join == JoinNone { // further keys are sources
		return false
	}
	switch writeEvidence[op.Spec.FullName()] {
	case "success":
		return true
	case "ok":
		return reply.Kind == ReplyOK
	case "positive":
		return reply.Kind == ReplyInt && reply.Int > 0
	case "count":
		// A lower count does not say which of the keys were modified.
		return reply.Int == int64(op.NumKeys())
	case "element":
		return reply.Kind == ReplyBulk || len(reply.Array) > 0
	}
	return false
}
