package replay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/aof"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog" // installs the command table
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// maxNameBytes is above the length of any command's name, also of a secret one from rename-command.
	maxNameBytes = 1 << 10
	// chunkArgs and chunkBytes bound the chunks of a variadic command, which a shard applies within milliseconds.
	chunkArgs, chunkBytes = 4000, 128 << 10
)

// ignored reports whether a command changes no data. MULTI and EXEC can be dropped because [replay.scan] has cut off an
// incomplete transaction, and a failed load is discarded.
func ignored(name []byte) bool {
	spec, known := command.Lookup(name)
	return known && spec.Flags.Has(command.SpecReplicatesNothing) || string(name) == "pfdebug"
}

// loadCommands replays the commands of an AOF file on the node, up to the end of its last complete transaction. SELECT
// and SWAPDB are not sent: they only determine the database to which later commands go.
func (r *replay) loadCommands(ctx context.Context, p filePlan) error {
	in := aof.NewReader(io.NewSectionReader(p.file.Reader(), 0, p.commandsTo), p.commandsFrom)
	r.out.at.logged = true // unlike those for RDB data, these commands may fail without ending the load
	for selected := int64(0); ; r.progress.Commands++ {
		name, err := r.readName(in)
		r.out.at.offset, r.out.at.afterPlaceholder = in.Start(), r.placeholders.types != nil
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil, ignored(name):
		case string(name) == "select", string(name) == "swapdb":
			selected, err = r.switchDatabase(in, selected)
		default:
			err = r.loadCommand(ctx, in, name, selected)
		}
		if err != nil {
			return err
		}
	}
}

// readName advances to the next command of an AOF, and returns its name in lower case, with Redis's rename-command
// undone. It resets r.args to that name. The arguments stay unread, so that a huge command can be sent in chunks.
func (r *replay) readName(in *aof.Reader) (name []byte, err error) {
	if _, err = in.Next(); err != nil {
		return nil, err
	}
	if name, err = in.AppendArg(r.argBytes[:0], maxNameBytes); err != nil {
		return nil, err
	}
	name = syntax.Lower(name[:0], name)
	if r.argBytes, r.args = name, append(r.args[:0], name); r.Unrename != nil {
		r.Unrename(r.args)
	}
	return r.args[0], nil
}

// readArgs reads the next count arguments of the current AOF command into r.args, and returns all of r.args. It fails
// if a value or the command exceeds what the node accepts.
func (r *replay) readArgs(in *aof.Reader, count int) (args [][]byte, err error) {
	for range count {
		start := len(r.argBytes)
		r.argBytes, err = in.AppendArg(r.argBytes, katakv.MaxValueBytes+rdb.MaxOverhead)
		if tooLarge, ok := errors.AsType[*aof.TooLargeError](err); ok {
			err = fmt.Errorf("%s: %w, and a value may have %d MiB",
				describe(r.args), tooLarge, katakv.MaxValueBytes>>20)
		} else if len(r.args) >= katakv.MaxCommandArgs || len(r.argBytes) > katakv.MaxCommandBytes+chunkBytes {
			err = fmt.Errorf("%s is too large: %s", describe(r.args), rewriteAdvice)
		}
		if err != nil {
			return nil, err
		}
		r.args = append(r.args, r.argBytes[start:]) // if argBytes moves, earlier arguments keep the old memory
	}
	return r.args, nil
}

// rewriteAdvice is for commands that cannot be replayed.
const rewriteAdvice = "run BGREWRITEAOF in Redis, which replaces the commands by their results"

// describe names a command and its first argument, usually the key.
func describe(args [][]byte) string {
	name := strings.ToUpper(syntax.Printable(args[0]))
	if len(args) == 1 {
		return name
	}
	return fmt.Sprintf("%s %.100q", name, args[1])
}

// switchDatabase handles a SELECT or SWAPDB of an AOF, and returns the database number that is selected afterwards. The
// node cannot swap its database 0, so SWAPDB moves no keys. It only changes the mapping from Redis's numbers to the
// node's, which is set up so that each database is loaded under its final number.
func (r *replay) switchDatabase(in *aof.Reader, selected int64) (int64, error) {
	args, err := r.readArgs(in, in.Left())
	if err != nil {
		return 0, err
	}
	if string(args[0]) == "swapdb" {
		if a, b, ok := parseSwap(args); ok {
			r.databases = r.databases.swapped(a, b)
		}
		return selected, nil
	}
	if number, ok := syntax.ParseInt(args[len(args)-1]); ok && len(args) == 2 && number >= 0 {
		return number, nil
	}
	return 0, fmt.Errorf("the AOF is damaged: %s names no database", describe(args))
}

// loadCommand reads the arguments of the current AOF command, whose name was read, and sends the command to the node.
// selected is Redis's current database. Multi-key and variadic commands are divided, because they may exceed the node's
// limits; a load need not be atomic. Search commands, stream writes and RESTORE are rewritten where necessary.
func (r *replay) loadCommand(ctx context.Context, in *aof.Reader, name []byte, selected int64) error {
	database, err := r.findDatabase(selected)
	switch string(name) {
	case "flushall", "function", "script": // they do not use the selected database
		database, err = 0, nil
	}
	if err != nil {
		return err
	}
	switch spec, known := command.Lookup(name); {
	case !known:
		if typeName, found := typeOfCommand(string(name)); found {
			return r.loadForeignCommand(in, database, typeName)
		}
	case spec.PerKey != "" && in.Left() > spec.Step && in.Left()%spec.Step == 0:
		r.args[0] = []byte(spec.PerKey)
		return r.sendInChunks(in, database, spec.Step, spec.Step)
	case spec.Repeats > 0 && in.Left() > spec.Repeats:
		return r.sendVariadic(in, database, spec.Repeats)
	}
	args, err := r.readArgs(in, in.Left())
	if err != nil {
		return err
	}
	if strings.HasPrefix(string(name), "ft.") && !strings.HasPrefix(string(name), "ft.sug") {
		return r.changeIndex(ctx, database, args)
	}
	if err := r.prepare(args); err != nil {
		return fmt.Errorf("%s: %w", describe(args), err)
	}
	switch string(name) {
	case "xadd", "xtrim":
		return r.sendStreamWrite(database, args)
	case "restore", "restore-asking":
		return r.sendRestore(ctx, database, args)
	case "bf.loadchunk":
		return r.sendFilterChunk(database, args)
	case "flushall", "flushdb": // they also drop indexes
		r.forgetIndexProblems(database, string(name) == "flushall")
	}
	return r.out.send(database, args)
}

// sendVariadic sends an AOF command such as RPUSH or HSET in chunks of bounded size. Every chunk repeats the key and
// the options. group is the number of arguments that belong together, such as 2 for a field and its value.
func (r *replay) sendVariadic(in *aof.Reader, database int64, group int) error {
	if _, err := r.readArgs(in, 1); err != nil {
		return err
	}
	if string(r.args[0]) != "zadd" {
		return r.sendInChunks(in, database, group, chunkArgs)
	}
	for in.Left() > 0 { // ZADD has options before its first score
		args, err := r.readArgs(in, 1)
		if err != nil {
			return err
		}
		if !isAny(args[len(args)-1], "nx", "xx", "gt", "lt", "ch", "incr") {
			break
		}
	}
	// The loop has also read the first score, which is not part of the repeated prefix.
	return r.sendChunksAfter(in, database, len(r.args)-1, group, chunkArgs)
}

// sendInChunks is sendChunksAfter for a prefix that consists of all arguments so far.
func (r *replay) sendInChunks(in *aof.Reader, database int64, group, maxArgs int) error {
	return r.sendChunksAfter(in, database, len(r.args), group, maxArgs)
}

// sendChunksAfter sends the rest of a variadic command as several commands. Each repeats the first prefix arguments,
// followed by about maxArgs more at most. A group of arguments, such as a field and its value, is never divided.
func (r *replay) sendChunksAfter(in *aof.Reader, database int64, prefix, group, maxArgs int) error {
	prefixBytes := len(r.argBytes)
	for {
		count := len(r.args) - prefix
		full := count > 0 && count%group == 0 && (count >= maxArgs || len(r.argBytes)-prefixBytes >= chunkBytes)
		if !full && in.Left() > 0 {
			if _, err := r.readArgs(in, 1); err != nil {
				return err
			}
			continue
		}
		if err := r.out.send(database, r.args); err != nil || in.Left() == 0 {
			return err
		}
		r.args, r.argBytes = r.args[:prefix], r.argBytes[:prefixBytes]
	}
}

var errNotLogged = errors.New("this is no command that Redis writes to an AOF, so it is not executed")

// prepare checks a command of an AOF before it is replayed. It refuses administrative, blocking and other commands that
// Redis never logs, so that a file can do nothing but read and change data. In MOVE and COPY it replaces the target
// database by the number under which the node loads that database.
func (r *replay) prepare(args [][]byte) error {
	spec, refusal := command.Resolve(args)
	if refusal != nil {
		return fmt.Errorf("%w. To load this AOF, first %s", refusal, rewriteAdvice)
	}
	onData := spec.Flags.Has(command.SpecWrite) || spec.Flags.Has(command.SpecReadOnly) ||
		spec.Group == command.GroupScripting
	if !onData || spec.Group == command.GroupKata || spec.Name == "migrate" || spec.TimeoutAt != 0 ||
		spec.StreamsAt > 0 {
		return errNotLogged
	}
	for i := 2; i < len(args) && (spec.Name == "move" || spec.Name == "copy"); i++ {
		number, ok := syntax.ParseInt(args[i])
		if ok && (spec.Name == "move" || i > 3) { // the only number among the options of COPY
			database, err := r.findDatabase(number)
			if err != nil {
				return err
			}
			args[i] = strconv.AppendInt(nil, database, 10)
		}
	}
	return nil
}

// isAny reports whether an argument of a command is one of the given keywords, ignoring case.
func isAny(word []byte, lowerCase ...string) bool {
	for _, other := range lowerCase {
		if syntax.EqualFold(word, other) {
			return true
		}
	}
	return false
}
