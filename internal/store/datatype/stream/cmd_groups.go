package stream

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = commands.Add(&command.Spec{
	Name: "xgroup", Syntax: "subcommand [argument ...]", Arity: -2, Since: "5.0.0",
	Complexity: "depends on the subcommand", Subcommands: []*command.Spec{command.HelpSpec(command.GroupStream)},
	Summary: "Holds commands on consumer groups",
})

var (
	errNoStream = katakv.Errorf(katakv.CodeInvalid, "The XGROUP subcommand requires the key to exist. "+
		"Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.")
	errEntriesRead = katakv.Errorf(katakv.CodeInvalid, "value for ENTRIESREAD must be positive or -1")
	errGroupExists = katakv.Errorf(katakv.CodeGroupExists, "Consumer Group name already exists")
)

func errNoGroupOf(key, group []byte) *katakv.Error {
	return katakv.Errorf(katakv.CodeNoGroup, "No such consumer group '%s' for key name '%s'",
		syntax.Echoed(group), syntax.Echoed(key))
}

func errNoKeyOrGroup(key, group []byte) *katakv.Error {
	return katakv.Errorf(katakv.CodeNoGroup, "No such key '%s' or consumer group '%s'", syntax.Echoed(key),
		syntax.Echoed(group))
}

// groupOptions are the options of XGROUP CREATE and SETID.
type groupOptions struct {
	makeStream  bool
	entriesRead int64
	repeated    bool // an option is there twice, which Redis refuses after it has looked for the group
}

func checkGroupOptions(args [][]byte) *katakv.Error {
	_, err := parseGroupOptions(args)
	return err
}

func parseGroupOptions(args [][]byte) (o groupOptions, err *katakv.Error) {
	o.entriesRead = UnknownCount
	creates, most := syntax.EqualFold(args[1], "create"), 7
	if creates {
		most++
	}
	o.repeated = len(args) > most
	for rest := args[5:]; len(rest) > 0; {
		switch {
		case creates && syntax.EqualFold(rest[0], "mkstream"):
			o.makeStream = true
			rest = rest[1:]
		case len(rest) > 1 && syntax.EqualFold(rest[0], "entriesread"):
			n, ok := syntax.ParseInt(rest[1])
			if !ok {
				return o, syntax.ErrNotInteger
			}
			if n < UnknownCount {
				return o, errEntriesRead
			}
			o.entriesRead = n
			rest = rest[2:]
		default:
			return o, syntax.ErrSubcommandArguments(args)
		}
	}
	return o, nil
}

// openGroup returns a stream that exists, and the group of an XGROUP command; nil if there is none.
func openGroup(tx command.Tx, args [][]byte) (*Stream, *Group, *katakv.Error) {
	s, err := OpenKey(tx, args[2])
	if err == nil && !s.Exists() {
		err = errNoStream
	}
	if err != nil {
		return nil, nil, err
	}
	return s, s.Group(args[3]), nil
}

var _ = commands.Add(&command.Spec{
	Name: "xgroup|create", Syntax: "key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]", Arity: -5,
	Flags: command.SpecWrite | command.SpecDenyOOM, Since: "5.0.0",
	Complexity: "O(1)", Exec: createGroup, Options: checkGroupOptions,
	Summary: "Creates a consumer group, which gets the entries after an id",
})

func createGroup(tx command.Tx, args [][]byte) command.Reply {
	o, _ := parseGroupOptions(args)
	s, err := OpenKey(tx, args[2])
	switch {
	case err != nil:
		return command.ErrorReply(err)
	case !s.Exists() && !o.makeStream:
		return command.ErrorReply(errNoStream)
	case o.repeated:
		return command.ErrorReply(syntax.ErrSubcommandArguments(args))
	}
	id := s.LastID()
	if string(args[4]) != "$" {
		if id, err = parseExactID(args[4], 0); err != nil {
			return command.ErrorReply(err)
		}
	}
	if s.CreateGroup(args[3], id, min(o.entriesRead, int64(s.EntriesAdded()))) == nil {
		return command.ErrorReply(errGroupExists)
	}
	s.Save()
	tx.Event(keyevent.Stream, "xgroup-create", args[2])
	return command.OKReply()
}

var _ = commands.Add(&command.Spec{
	Name: "xgroup|setid", Syntax: "key group <id | $> [ENTRIESREAD entries-read]", Arity: -5, Flags: command.SpecWrite,
	Since: "5.0.0", Complexity: "O(1)", Exec: setGroupID, Options: checkGroupOptions,
	Summary: "Sets the id after which a consumer group gets entries",
})

func setGroupID(tx command.Tx, args [][]byte) command.Reply {
	o, _ := parseGroupOptions(args)
	s, g, err := openGroup(tx, args)
	switch {
	case err != nil:
		return command.ErrorReply(err)
	case g == nil:
		return command.ErrorReply(errNoGroupOf(args[2], args[3]))
	case o.repeated:
		return command.ErrorReply(syntax.ErrSubcommandArguments(args))
	}
	id := s.LastID()
	if string(args[4]) != "$" {
		if id, err = parseStreamID(args[4], 0); err != nil {
			return command.ErrorReply(err)
		}
	}
	g.LastID, g.EntriesRead = id, min(o.entriesRead, int64(s.EntriesAdded()))
	s.Save()
	tx.Event(keyevent.Stream, "xgroup-setid", args[2])
	return command.OKReply()
}

var _ = commands.Add(&command.Spec{
	Name: "xgroup|destroy", Syntax: "key group", Arity: 4, Flags: command.SpecWrite, Since: "5.0.0",
	Complexity: "O(1)", Exec: destroyGroup,
	Summary: "Deletes a consumer group with its pending entries",
})

func destroyGroup(tx command.Tx, args [][]byte) command.Reply {
	s, g, err := openGroup(tx, args)
	switch {
	case err != nil:
		return command.ErrorReply(err)
	case g == nil:
		return command.IntReply(0)
	}
	s.DeleteGroup(args[3])
	s.Save()
	tx.Event(keyevent.Stream, "xgroup-destroy", args[2])
	return command.IntReply(1)
}

var _ = commands.Add(&command.Spec{
	Name: "xgroup|createconsumer", Syntax: "key group consumer", Arity: 5,
	Flags: command.SpecWrite | command.SpecDenyOOM, Since: "6.2.0", Complexity: "O(1)", Exec: createConsumerAlone,
	Summary: "Creates a consumer in a group",
})

func createConsumerAlone(tx command.Tx, args [][]byte) command.Reply {
	s, g, err := openGroup(tx, args)
	switch {
	case err != nil:
		return command.ErrorReply(err)
	case g == nil:
		return command.ErrorReply(errNoGroupOf(args[2], args[3]))
	case g.Consumer(args[4]) != nil:
		return command.IntReply(0)
	}
	createConsumer(tx, args[2], g, args[4])
	s.Save()
	return command.IntReply(1)
}

// createConsumer creates a consumer, and reports that.
func createConsumer(tx command.Tx, key []byte, g *Group, name []byte) *Consumer {
	tx.Event(keyevent.Stream, "xgroup-createconsumer", key)
	return g.CreateConsumer(name, tx.Now())
}

var _ = commands.Add(&command.Spec{
	Name: "xgroup|delconsumer", Syntax: "key group consumer", Arity: 5, Flags: command.SpecWrite,
	Since: "5.0.0", Complexity: "O(N) for N pending entries", Exec: deleteConsumerOf,
	Summary: "Deletes a consumer with its pending entries, and returns how many it had",
})

func deleteConsumerOf(tx command.Tx, args [][]byte) command.Reply {
	s, g, err := openGroup(tx, args)
	switch {
	case err != nil:
		return command.ErrorReply(err)
	case g == nil:
		return command.ErrorReply(errNoGroupOf(args[2], args[3]))
	}
	c := g.Consumer(args[4])
	if c == nil {
		return command.IntReply(0)
	}
	pending := g.DeleteConsumer(c)
	s.Save()
	tx.Event(keyevent.Stream, "xgroup-delconsumer", args[2])
	return command.IntReply(int64(pending))
}
