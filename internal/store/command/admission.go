package command

// DeclaresWrites reports whether a shard that accepts no writes must refuse the operation before executing it. It is
// false for a transaction, whose commands are checked one by one, and for a script without a shebang, which is refused
// when it calls a write command. It is also false for the bookkeeping of cross-slot transactions, which changes no key.
func (op *Operation) DeclaresWrites() bool {
	switch {
	case !op.Writes(), op.Spec.HasCommands, op.Spec.Bookkeeping:
		return false
	case op.Spec.Flags.Has(SpecScript):
		return op.declaredFlags().MayWrite
	}
	return true
}

// DeclaresNoWrites reports whether the operation is a script or function with the flag no-writes.
func (op *Operation) DeclaresNoWrites() bool { return op.declaredFlags().ReadOnly }

// DenyOOM reports whether a database that has reached its size limit must refuse the operation before executing it. As
// in Redis, that holds for commands with the flag denyoom, and for functions and scripts with a shebang that declare
// neither allow-oom nor no-writes.
func (op *Operation) DenyOOM() bool {
	switch {
	case op.AllowOOM, op.Internal, !op.Writes():
		return false
	case op.Spec.Flags.Has(SpecScript):
		flags := op.declaredFlags()
		return flags.MayWrite && !flags.AllowOOM
	}
	return op.Spec.Flags.Has(SpecDenyOOM)
}

// declaredFlags returns the flags of the operation's script. A script that is unknown or does not compile has none:
// executing it reports the error.
func (op *Operation) declaredFlags() ScriptFlags {
	if op.Spec.Declares == nil {
		return ScriptFlags{}
	}
	return op.Spec.Declares(op.Args)
}

// ScriptFlags are what a script or function has declared. A script without a shebang declares nothing.
type ScriptFlags struct {
	// ReadOnly is the flag no-writes, and MayWrite its absence from a function or shebang.
	ReadOnly, MayWrite bool
	AllowOOM           bool
}

// WritesKeys reports whether a command of a transaction's participant may change a key, and not only the shard's
// bookkeeping, such as reservations and stored replies.
func (op *Operation) WritesKeys() bool {
	return op.Writes() && !op.Spec.Bookkeeping
}
