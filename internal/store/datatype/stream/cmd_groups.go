package stream

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = commands.Add(command.ContainerSpec("xgroup", 0, "5.0.0", "Holds commands on consumer groups",
	command.HelpSpec("5.0.0")))

var (
	errNoStream = syntax.Invalidf("The XGROUP subcommand requires the key to exist. " +
		"Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.")
	errEntriesRead = syntax.Invalidf("value for ENTRIESREAD must be positive or -1")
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
	repeated    bool // there are too many arguments, which Redis refuses after it has looked for the group
}

// parseGroupOptions parses the options of XGROUP CREATE and XGROUP SETID. Too many arguments, which means a repeated
// option, are only recorded in o.repeated: Redis reports that error after it has looked up the key and the group.
func parseGroupOptions(args [][]byte) (o groupOptions, err *katakv.Error) {
	o.entriesRead = UnknownCount
	// Five fixed arguments and ENTRIESREAD with its value make seven. CREATE also allows MKSTREAM.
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
			if o.entriesRead, err = syntax.ParseAtLeast(rest[1], UnknownCount, errEntriesRead); err != nil {
				return o, err
			}
			rest = rest[2:]
		default:
			return o, syntax.ErrSubcommandArguments(args)
		}
	}
	return o, nil
}

// openForXGroup is OpenKey with XGROUP's error for an absent key.
var openForXGroup = openOrFail(errNoStream)

// groupFunc is a command on an existing consumer group.
type groupFunc func(tx command.Tx, args [][]byte, s *Stream, g *Group) command.Reply

// onGroup opens the key and the group that follow the name of a command, and onXGroup those after a subcommand.
func onGroup(exec groupFunc) command.Func  { return exec.at(1, OpenKey, errNoKeyOrGroup) }
func onXGroup(exec groupFunc) command.Func { return exec.at(2, openForXGroup, errNoGroupOf) }

// at turns a command on a consumer group into a command function. The result opens the stream at argument position
// key, looks up the group named by the next argument, and calls exec. If there is no such group it replies with the
// error that absent builds, since Redis words that error differently for different commands.
func (exec groupFunc) at(key int, open datatype.Opener[*Stream], absent func(_, _ []byte) *katakv.Error) command.Func {
	return open.At(key, func(tx command.Tx, args [][]byte, s *Stream) command.Reply {
		if g := s.Group(args[key+1]); g != nil {
			return exec(tx, args, s, g)
		}
		return command.ErrorReply(absent(args[key], args[key+1]))
	})
}

var _ = commands.Add(&command.Spec{
	Name: "xgroup|create", Syntax: "key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]", Arity: -5,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecConsumes, Since: "5.0.0", Complexity: "O(1)",
	Access: "RW insert", Exec: OpenKey.At(2, createGroup), Options: syntax.Check(parseGroupOptions),
	Summary: "Creates a consumer group, which gets the entries after an id",
})

// createGroup executes XGROUP CREATE: it creates a consumer group that receives the entries after an id, where $ is
// the stream's last id. With MKSTREAM, saving also creates a missing stream. ENTRIESREAD is capped at the number of
// entries ever added, or the group's lag would be negative.
func createGroup(tx command.Tx, args [][]byte, s *Stream) command.Reply {
	o, _ := parseGroupOptions(args)
	switch {
	case !s.Exists() && !o.makeStream:
		return command.ErrorReply(errNoStream)
	case o.repeated:
		return command.ErrorReply(syntax.ErrSubcommandArguments(args))
	}
	id := s.LastID()
	if string(args[4]) != "$" {
		var err *katakv.Error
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
	Name: "xgroup|setid", Syntax: "key group <id | $> [ENTRIESREAD entries-read]", Arity: -5,
	Flags: command.SpecWrite | command.SpecConsumes, Since: "5.0.0", Complexity: "O(1)", Access: "RW update",
	Exec: onXGroup(setGroupID), Options: syntax.Check(parseGroupOptions),
	Summary: "Sets the id after which a consumer group gets entries",
})

// setGroupID executes XGROUP SETID: it moves the id after which a consumer group receives entries, where $ is the
// stream's last id. ENTRIESREAD is capped at the number of entries ever added, or the group's lag would be negative.
func setGroupID(tx command.Tx, args [][]byte, s *Stream, g *Group) command.Reply {
	o, _ := parseGroupOptions(args)
	if o.repeated {
		return command.ErrorReply(syntax.ErrSubcommandArguments(args))
	}
	id := s.LastID()
	if string(args[4]) != "$" {
		var err *katakv.Error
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
	Name: "xgroup|destroy", Syntax: "key group", Arity: 4, Flags: command.SpecWrite | command.SpecConsumes,
	Since: "5.0.0", Complexity: "O(1)", Access: "RW delete", Exec: openForXGroup.At(2, destroyGroup),
	Summary: "Deletes a consumer group with its pending entries",
})

// destroyGroup executes XGROUP DESTROY: it deletes a consumer group with its consumers and pending entries, and replies
// 1, or 0 if there is no such group.
func destroyGroup(tx command.Tx, args [][]byte, s *Stream) command.Reply {
	if s.Group(args[3]) == nil {
		return command.IntReply(0)
	}
	s.DeleteGroup(args[3])
	s.Save()
	tx.Event(keyevent.Stream, "xgroup-destroy", args[2])
	return command.IntReply(1)
}

var _ = commands.Add(&command.Spec{
	Name: "xgroup|createconsumer", Syntax: "key group consumer", Arity: 5,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecConsumes, Since: "6.2.0", Complexity: "O(1)",
	Access: "RW insert", Exec: onXGroup(createConsumerAlone),
	Summary: "Creates a consumer in a group",
})

// createConsumerAlone executes XGROUP CREATECONSUMER: it creates a consumer without delivering entries to it, emits the
// keyspace event, and replies 1, or 0 if the consumer exists.
func createConsumerAlone(tx command.Tx, args [][]byte, s *Stream, g *Group) command.Reply {
	if g.Consumer(args[4]) != nil {
		return command.IntReply(0)
	}
	createConsumer(tx, args[2], g, args[4])
	s.Save()
	return command.IntReply(1)
}

// createConsumer creates a consumer, and emits the keyspace event.
func createConsumer(tx command.Tx, key []byte, g *Group, name []byte) *Consumer {
	tx.Event(keyevent.Stream, "xgroup-createconsumer", key)
	return g.CreateConsumer(name, tx.Present())
}

var _ = commands.Add(&command.Spec{
	Name: "xgroup|delconsumer", Syntax: "key group consumer", Arity: 5, Flags: command.SpecWrite | command.SpecConsumes,
	Since: "5.0.0", Complexity: "O(N) for N pending entries", Access: "RW delete", Exec: onXGroup(deleteConsumerOf),
	Summary: "Deletes a consumer with its pending entries, and returns how many it had",
})

// deleteConsumerOf executes XGROUP DELCONSUMER: it deletes a consumer with its pending entries, and replies with how
// many it had.
func deleteConsumerOf(tx command.Tx, args [][]byte, s *Stream, g *Group) command.Reply {
	c := g.Consumer(args[4])
	if c == nil {
		return command.IntReply(0)
	}
	pending := g.DeleteConsumer(c)
	s.Save()
	tx.Event(keyevent.Stream, "xgroup-delconsumer", args[2])
	return command.IntReply(int64(pending))
}
