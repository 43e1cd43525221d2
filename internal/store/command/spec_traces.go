package command

// traceless has the commands that do not count as a use of their keys when it is decided which to evict: those that
// tell nothing of the value, as in Redis.
var traceless = ByCommand(map[string]string{
	"looks only": "exists type kata|type ttl pttl expiretime pexpiretime memory|usage " +
		"object|encoding object|freq object|idletime object|refcount",
	"holds other commands": "transaction readtransaction",
})

// markTraceless notes the commands without traces in their rows, which every read looks at.
func markTraceless(specs []*Spec) {
	for _, s := range specs {
		s.traceless = traceless[s.FullName()] != "" || s.Flags.Has(SpecScript)
		markTraceless(s.Subcommands)
	}
}

// LeavesTraces reports whether the command counts as a use of its keys.
func (s *Spec) LeavesTraces() bool { return !s.traceless }
