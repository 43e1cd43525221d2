package keycopy

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog" // installs the command table
	"github.com/katakv/katakv/internal/store/datatype/stream"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// maxKeptBytes is how much of an argument is kept: enough for an element that fits at default settings, and one
	// byte more to detect truncation. A command with a truncated argument is not replayed: its key is read again.
	maxKeptBytes = katakv.DefaultMaxValueBytes + 1
	// maxArgs bounds the arguments of a replicated command, so that a damaged number is not believed.
	maxArgs = 1 << 30
	// maxArgBytes bounds an argument for the same reason: Redis itself allows 512 MiB by default.
	maxArgBytes = 1 << 40
)

// errScript ends an import that would miss changes.
var errScript = remote.Permanentf(
	"this Redis replicates scripts verbatim, which hides the keys that they change: import with --events")

var errStream = errors.New("invalid replication stream")

// commandReader reads the commands that the source replicates. Offsets count each byte, as Redis does.
type commandReader struct {
	in     *bufio.Reader
	offset int64 // replication offset after the last command
}

// next parses the next command of a Redis replication stream. Each argument is truncated to maxKeptBytes. It returns no
// arguments for an empty line, which the master sends as a keepalive.
func (r *commandReader) next() ([][]byte, error) {
	line, err := r.line()
	if err != nil || len(line) == 0 {
		return nil, err
	}
	count, ok := number(line, '*', maxArgs)
	if !ok || count == 0 {
		return nil, r.refuse(line)
	}
	args := make([][]byte, 0, min(count, 16))
	for range count {
		line, err := r.line()
		if err != nil {
			return nil, cutOff(err)
		}
		size, ok := number(line, '$', maxArgBytes)
		if !ok {
			return nil, r.refuse(line)
		}
		arg, err := r.arg(size)
		if err != nil {
			return nil, cutOff(err)
		}
		args = append(args, arg)
	}
	return args, nil
}

// cutOff turns io.EOF into io.ErrUnexpectedEOF, for a stream that must not end at this point.
func cutOff(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (r *commandReader) refuse(line []byte) error {
	return fmt.Errorf("%w at offset %d: %.40q", errStream, r.offset, line)
}

// line returns a line without its end. It is valid until the next read.
func (r *commandReader) line() ([]byte, error) {
	line, err := r.in.ReadSlice('\n')
	r.offset += int64(len(line))
	if errors.Is(err, bufio.ErrBufferFull) {
		return nil, r.refuse(line)
	}
	return bytes.TrimRight(line, "\r\n"), err
}

// arg reads an argument of size bytes, and the CRLF after it. It returns only the first maxKeptBytes, to bound memory.
// The rest is discarded but still counted, because the replication offset must equal the master's.
func (r *commandReader) arg(size int) ([]byte, error) {
	arg := make([]byte, min(size, maxKeptBytes))
	n, err := io.ReadFull(r.in, arg)
	r.offset += int64(n)
	for rest := size - len(arg) + 2; rest > 0 && err == nil; {
		n, err = r.in.Discard(min(rest, r.in.Size()))
		rest -= n
		r.offset += int64(n)
	}
	return arg, err
}

// number parses a line such as *3.
func number(line []byte, kind byte, limit int64) (int, bool) {
	if len(line) < 2 || line[0] != kind {
		return 0, false
	}
	n, ok := syntax.ParseInt(line[1:])
	return int(n), ok && n >= 0 && n <= limit
}

// Key is a key in a database of the source.
type Key struct {
	Database int
	Name     string
}

// effect is what a replicated command may have changed.
type effect struct {
	keys []Key
	// databases were changed as a whole: emptied or swapped.
	databases []int
	// selected is the database that later commands use.
	selected int
	// script says that a script's text was replicated, which may change other keys than those it names.
	script bool
	// unknown says that this program does not know where the command's keys are.
	unknown bool
	// executable says that the command can be replayed on the target: its result depends only on the one key that it
	// changes, or [change.of] can split it by key.
	executable bool
}

// silent reports whether a replicated command changes no key. That includes all subcommands of SCRIPT and FUNCTION.
func silent(name string) bool {
	spec := command.Named(name)
	if spec == nil {
		return name == "keydb.rreplay"
	}
	return spec.Flags.Has(command.SpecReplicatesNothing) || spec.Container() && spec.Group == command.GroupScripting
}

// effectOf classifies a command from the source's replication stream: which keys or whole databases it may have
// changed, and so must be copied again, and whether it can be replayed on the target. selected is the stream's current
// database.
func effectOf(selected int, args [][]byte) effect {
	e := effect{selected: selected}
	name := string(bytes.ToLower(args[0]))
	switch {
	case silent(name), name == "xadd" && len(stream.Replayed(args)) == 0: // a duplicate of an idempotent XADD
	case name == "select" && len(args) == 2:
		if n, ok := syntax.ParseInt(args[1]); ok {
			e.selected = int(n)
		}
	case name == "eval", name == "evalsha":
		e.script = true
	case name == "flushdb":
		e.databases = []int{selected}
	case name == "flushall":
		e.databases = []int{remote.AllDatabases}
	case name == "swapdb" && len(args) == 3:
		first, _ := syntax.ParseInt(args[1])
		second, _ := syntax.ParseInt(args[2])
		e.databases = []int{int(first), int(second)}
	case name == "move" && len(args) == 3:
		target, _ := syntax.ParseInt(args[2])
		e.keys = []Key{{selected, string(args[1])}, {int(target), string(args[1])}}
	case name == "copy" && len(args) >= 3:
		e.keys = []Key{{copyTarget(selected, args[3:]), string(args[2])}}
	default:
		names, known := keysOf(args)
		e.executable = (len(names) == 1 || moves[name] && known && !bytes.Equal(args[1], args[2])) && isExecutable(args)
		for _, key := range names {
			e.keys = append(e.keys, Key{selected, string(key)})
		}
		e.unknown = !known
	}
	return e
}

// moves are the commands that move an element from one key to another.
var moves = map[string]bool{"smove": true, "lmove": true, "rpoplpush": true}

// of returns the part of a change that affects one key, so that it can be replayed on that key alone. SMOVE, LMOVE and
// RPOPLPUSH change two keys, which different workers may own, and are rewritten as single-key commands. Other changes
// are returned as they are. The result is nil if the key must be read again.
func (c *change) of(key Key) *change {
	if c == nil || len(c.commands) != 1 {
		return c
	}
	args := c.commands[0]
	name := string(bytes.ToLower(args[0]))
	if !moves[name] {
		return c
	}
	var fragment [][]byte
	switch from := string(args[1]) == key.Name; {
	case name == "smove" && from:
		fragment = [][]byte{[]byte("SREM"), args[1], args[3]}
	case name == "smove":
		fragment = [][]byte{[]byte("SADD"), args[2], args[3]}
	case !from: // the command does not say which element it has pushed
		return nil
	case name == "lmove" && bytes.EqualFold(args[3], []byte("left")):
		fragment = [][]byte{[]byte("LPOP"), args[1]}
	default:
		fragment = [][]byte{[]byte("RPOP"), args[1]}
	}
	return &change{commands: [][][]byte{fragment}, history: c.history, offset: c.offset}
}

// executableGroups are the command groups whose writes can be replayed on the target.
var executableGroups = map[command.Group]bool{
	command.GroupString: true, command.GroupBitmap: true, command.GroupHash: true, command.GroupSet: true,
	command.GroupList: true, command.GroupSortedSet: true, command.GroupGeo: true, command.GroupStream: true,
	command.GroupBloom: true,
}

// isExecutable reports whether a replicated command with one key can be replayed on the target. A command with a
// truncated argument cannot.
func isExecutable(args [][]byte) bool {
	spec, known := lookUp(args)
	if !known || !spec.Flags.Has(command.SpecWrite) ||
		!executableGroups[spec.Group] && !spec.Flags.Has(command.SpecReplicatesExpiry) {
		return false
	}
	return !slices.ContainsFunc(args, func(arg []byte) bool { return len(arg) == maxKeptBytes })
}

// copyTarget returns the destination database of a COPY: that of its DB option, or else the selected one.
func copyTarget(selected int, options [][]byte) int {
	for i := range options[:max(len(options)-1, 0)] {
		if bytes.EqualFold(options[i], []byte("db")) {
			n, _ := syntax.ParseInt(options[i+1])
			return int(n)
		}
	}
	return selected
}

// lookUp finds a command or subcommand, also one that clusters refuse.
func lookUp(args [][]byte) (*command.Spec, bool) {
	spec, ok := command.Lookup(args[0])
	if ok && len(spec.Subcommands) > 0 && len(args) > 1 {
		if sub, found := spec.Subcommand(args[1]); found {
			spec = sub
		}
	}
	return spec, ok
}

// keysOf returns the keys of a command, and whether it is known.
func keysOf(args [][]byte) (keys [][]byte, known bool) {
	spec, ok := lookUp(args)
	if !ok || spec.CheckArity(args) != nil {
		return nil, false
	}
	keys = spec.Keys(args)
	return keys, len(keys) > 0
}
