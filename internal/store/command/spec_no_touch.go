package command

// noTouch lists the commands that do not update the access statistics of their keys, by which eviction chooses. As in
// Redis, these are the commands that reveal nothing of the value.
var noTouch = ByCommand(map[string]string{
	"looks only": "exists type kata|type ttl pttl expiretime pexpiretime memory|usage " +
		"object|encoding object|freq object|idletime object|refcount",
	"holds other commands": "transaction readtransaction",
})

// markNoTouch copies that property into the specs, so that reads need no map lookup. Scripts get it too.
func markNoTouch(specs []*Spec) {
	for _, s := range specs {
		s.noTouch = noTouch[s.FullName()] != "" || s.Flags.Has(SpecScript)
		markNoTouch(s.Subcommands)
	}
}

// CountsAsAccess reports whether the command updates the access statistics of its keys.
func (s *Spec) CountsAsAccess() bool { return !s.noTouch }
