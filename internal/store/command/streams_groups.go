package command

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/stream"
)

var _ = register(&Spec{
	Name: "xgroup", Syntax: "subcommand [argument ...]", Arity: -2, Group: GroupStream, Since: "5.0.0",
	Complexity: "depends on the subcommand", Subcommands: []*Spec{helpSpec(GroupStream)},
	Summary: "Holds commands on consumer groups",
})

var (
	errNoStream = katakv.Errorf(katakv.CodeInvalid, "The XGROUP subcommand requires the key to exist. "+
		"Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.")
	errEntriesRead = katakv.Errorf(katakv.CodeInvalid, "value for ENTRIESREAD must be positive or -1")
	errGroupExists = katakv.Errorf(katakv.CodeGroupExists, "Consumer Group name already exists")
)

// echoed returns a name as Redis repeats it in an error: up to the first zero byte.
func echoed(name []byte) string {
	name, _, _ = bytes.Cut(name, []byte{0})
	return printable(name)
}

func errNoGroupOf(key, group []byte) *katakv.Error {
	return katakv.Errorf(katakv.CodeNoGroup, "No such consumer group '%s' for key name '%s'",
		echoed(group), echoed(key))
}

func errNoKeyOrGroup(key, group []byte) *katakv.Error {
	return katakv.Errorf(katakv.CodeNoGroup, "No such key '%s' or consumer group '%s'", echoed(key), echoed(group))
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
	o.entriesRead = stream.UnknownCount
	creates, most := equalFold(args[1], "create"), 7
	if creates {
		most++
	}
	o.repeated = len(args) > most
	for rest := args[5:]; len(rest) > 0; {
		switch {
		case creates && equalFold(rest[0], "mkstream"):
			o.makeStream = true
			rest = rest[1:]
		case len(rest) > 1 && equalFold(rest[0], "entriesread"):
			n, ok := ParseInt(rest[1])
			if !ok {
				return o, errNotInteger
			}
			if n < stream.UnknownCount {
				return o, errEntriesRead
			}
			o.entriesRead = n
			rest = rest[2:]
		default:
			return o, errSubcommandArguments(args)
		}
	}
	return o, nil
}

// errSubcommandArguments refuses arguments of a subcommand as Redis does.
func errSubcommandArguments(args [][]byte) *katakv.Error {
	return katakv.Errorf(katakv.CodeInvalid, "unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.",
		printable(args[1]), bytes.ToUpper(args[0]))
}

// openGroup returns a stream that exists, and the group of an XGROUP command; nil if there is none.
func openGroup(tx Tx, args [][]byte) (*stream.Stream, *stream.Group, *katakv.Error) {
	s, err := openStream(tx, args[2])
	if err == nil && !s.Exists() {
		err = errNoStream
	}
	if err != nil {
		return nil, nil, err
	}
	return s, s.Group(args[3]), nil
}

var _ = register(&Spec{
	Name: "xgroup|create", Syntax: "key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]", Arity: -5,
	Flags: SpecWrite | SpecDenyOOM, Group: GroupStream, Since: "5.0.0",
	Complexity: "O(1)", Exec: createGroup, Options: checkGroupOptions,
	Summary: "Creates a consumer group, which gets the entries after an id",
})

func createGroup(tx Tx, args [][]byte) Reply {
	o, _ := parseGroupOptions(args)
	s, err := openStream(tx, args[2])
	switch {
	case err != nil:
		return ErrorReply(err)
	case !s.Exists() && !o.makeStream:
		return ErrorReply(errNoStream)
	case o.repeated:
		return ErrorReply(errSubcommandArguments(args))
	}
	id := s.LastID()
	if string(args[4]) != "$" {
		if id, err = parseExactID(args[4], 0); err != nil {
			return ErrorReply(err)
		}
	}
	if s.CreateGroup(args[3], id, min(o.entriesRead, int64(s.EntriesAdded()))) == nil {
		return ErrorReply(errGroupExists)
	}
	s.Save()
	tx.Event(keyevent.Stream, "xgroup-create", args[2])
	return OKReply()
}

var _ = register(&Spec{
	Name: "xgroup|setid", Syntax: "key group <id | $> [ENTRIESREAD entries-read]", Arity: -5,
	Flags: SpecWrite, Group: GroupStream, Since: "5.0.0",
	Complexity: "O(1)", Exec: setGroupID, Options: checkGroupOptions,
	Summary: "Sets the id after which a consumer group gets entries",
})

func setGroupID(tx Tx, args [][]byte) Reply {
	o, _ := parseGroupOptions(args)
	s, g, err := openGroup(tx, args)
	switch {
	case err != nil:
		return ErrorReply(err)
	case g == nil:
		return ErrorReply(errNoGroupOf(args[2], args[3]))
	case o.repeated:
		return ErrorReply(errSubcommandArguments(args))
	}
	id := s.LastID()
	if string(args[4]) != "$" {
		if id, err = parseStreamID(args[4], 0); err != nil {
			return ErrorReply(err)
		}
	}
	g.LastID, g.EntriesRead = id, min(o.entriesRead, int64(s.EntriesAdded()))
	s.Save()
	tx.Event(keyevent.Stream, "xgroup-setid", args[2])
	return OKReply()
}

var _ = register(&Spec{
	Name: "xgroup|destroy", Syntax: "key group", Arity: 4, Flags: SpecWrite, Group: GroupStream, Since: "5.0.0",
	Complexity: "O(1)", Exec: destroyGroup,
	Summary: "Deletes a consumer group with its pending entries",
})

func destroyGroup(tx Tx, args [][]byte) Reply {
	s, g, err := openGroup(tx, args)
	switch {
	case err != nil:
		return ErrorReply(err)
	case g == nil:
		return IntReply(0)
	}
	s.DeleteGroup(args[3])
	s.Save()
	tx.Event(keyevent.Stream, "xgroup-destroy", args[2])
	return IntReply(1)
}

var _ = register(&Spec{
	Name: "xgroup|createconsumer", Syntax: "key group consumer", Arity: 5, Flags: SpecWrite | SpecDenyOOM,
	Group: GroupStream, Since: "6.2.0",
	Complexity: "O(1)", Exec: createConsumerAlone,
	Summary: "Creates a consumer in a group",
})

func createConsumerAlone(tx Tx, args [][]byte) Reply {
	s, g, err := openGroup(tx, args)
	switch {
	case err != nil:
		return ErrorReply(err)
	case g == nil:
		return ErrorReply(errNoGroupOf(args[2], args[3]))
	case g.Consumer(args[4]) != nil:
		return IntReply(0)
	}
	createConsumer(tx, args[2], g, args[4])
	s.Save()
	return IntReply(1)
}

// createConsumer creates a consumer, and reports that.
func createConsumer(tx Tx, key []byte, g *stream.Group, name []byte) *stream.Consumer {
	tx.Event(keyevent.Stream, "xgroup-createconsumer", key)
	return g.CreateConsumer(name, tx.Now())
}

var _ = register(&Spec{
	Name: "xgroup|delconsumer", Syntax: "key group consumer", Arity: 5, Flags: SpecWrite, Group: GroupStream,
	Since: "5.0.0", Complexity: "O(N) for N pending entries", Exec: deleteConsumerOf,
	Summary: "Deletes a consumer with its pending entries, and returns how many it had",
})

func deleteConsumerOf(tx Tx, args [][]byte) Reply {
	s, g, err := openGroup(tx, args)
	switch {
	case err != nil:
		return ErrorReply(err)
	case g == nil:
		return ErrorReply(errNoGroupOf(args[2], args[3]))
	}
	c := g.Consumer(args[4])
	if c == nil {
		return IntReply(0)
	}
	pending := g.DeleteConsumer(c)
	s.Save()
	tx.Event(keyevent.Stream, "xgroup-delconsumer", args[2])
	return IntReply(int64(pending))
}
