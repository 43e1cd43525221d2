package command

// DeclaresWrites reports whether a shard that accepts no writes must refuse the operation before executing it. It is
// false for a transaction, whose commands are checked one by one, and for a script without a shebang, which is refused
// when it calls a write command. It is also false for the bookkeeping of cross-slot transactions, which changes no key.
func (op *Operation) DeclaresWrites() bool {
	switch {
	case !op.Writes(), op.Spec.hasCommands, op.IsStep(), op.Spec == rememberSpec, op.Spec.Name == unreserveName:
		return false
	case op.Spec.Flags.Has(SpecScript):
		return op.declaredFlags().mayWrite
	}
	return true
}

// DenyOOM reports whether a full database must refuse the operation before executing it. As in Redis, that holds for
// commands with the flag denyoom, and for functions and scripts with a shebang that declare neither allow-oom nor
// no-writes.
func (op *Operation) DenyOOM() bool {
	switch {
	case op.AllowOOM, op.Internal, !op.Writes():
		return false
	case op.Spec.Flags.Has(SpecScript):
		flags := op.declaredFlags()
		return flags.mayWrite && !flags.allowOOM
	}
	return op.Spec.Flags.Has(SpecDenyOOM)
}

// declaredFlags returns the flags of the operation's script. A script that is unknown or does not compile has none:
// executing it reports the error.
func (op *Operation) declaredFlags() scriptFlags {
	source, by := op.Script()
	if by != ScriptBySource {
		return scriptFlags{}
	}
	p, err := newProgram(source)
	if err != nil {
		return scriptFlags{}
	}
	return p.scriptFlags
}

// EmptyWrite returns an operation that changes nothing, but that the shard of key refuses whenever it would refuse a
// write. denyOOM makes a full database refuse it too.
func EmptyWrite(key []byte, denyOOM bool) Operation {
	source := "#!lua flags=allow-oom\n"
	if denyOOM {
		source = "#!lua\n"
	}
	return New("eval", []byte(source), []byte("1"), key)
}
