package check

import "strconv"

// options are the arguments of SET.
var options = []struct {
	option SetOptions
	word   string
}{
	{IfAbsent, "NX"}, {IfPresent, "XX"}, {WithGet, "GET"},
}

// Command returns the operation as a command for the Go client.
func (op *Operation) Command() []any {
	command := []any{op.Kind.String()}
	for _, arg := range op.Arguments() {
		command = append(command, arg)
	}
	return command
}

// Arguments returns the arguments of the operation's command, without its name.
func (op *Operation) Arguments() []string {
	var args []string
	for i, key := range op.Keys {
		if args = append(args, key); op.Kind == MSet {
			args = append(args, op.Values[i])
		}
	}
	switch op.Kind {
	case MSet:
	case IncrBy:
		args = append(args, strconv.FormatInt(op.Delta, 10))
	default:
		args = append(args, op.Values...)
	}
	for _, o := range options {
		if op.Options&o.option != 0 {
			args = append(args, o.word)
		}
	}
	return args
}
