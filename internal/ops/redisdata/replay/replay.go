package replay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

// Dial opens a connection to the plain port of an empty node, whose max-value-bytes is the highest possible.
type Dial func() io.ReadWriteCloser

// Options configure [Run].
type Options struct {
	// LoadTruncated and IgnoreChecksum are Redis's "aof-load-truncated yes" and "rdbchecksum no".
	LoadTruncated, IgnoreChecksum bool
	// BloomParameters are the bf-* directives by name. The filters that an AOF creates depend on them.
	BloomParameters map[string]string
	// Unrename, unless nil, replaces a name from rename-command in args[0] by the command's own, in lower case.
	Unrename func(args [][]byte)
	// Databases is the value of the directive databases; zero: the default.
	Databases int
	// SkipIndexes turns an [IndexError] into warnings, and SkipTypes a [TypeError].
	SkipIndexes, SkipTypes bool
	// Now is the present, in milliseconds since 1970. Keys of a snapshot that have expired by then are not loaded.
	Now int64
	// OnProgress is called after each batch of commands. OnWarning may be called from any goroutine.
	OnProgress func(Progress)
	OnWarning  func(string)
}

// Progress counts what has been read.
type Progress struct {
	// Bytes are those of all files.
	Bytes int64
	// Keys are those of RDB data, and Commands those of an AOF.
	Keys, Commands int64
	// LeftOut counts the keys that SkipTypes has left out.
	LeftOut int64
}

// Run loads Redis's RDB or AOF files into an empty node, by sending it commands over connections from dial. It checks a
// whole AOF before it loads anything. An error names the file, the offset and the cause; the node must then be
// discarded.
func Run(ctx context.Context, files *redisfiles.Set, dial Dial, options Options) (Progress, error) {
	if len(files.Missing) > 0 {
		return Progress{}, fmt.Errorf("the AOF manifest lists files that do not exist: %s",
			strings.Join(files.Missing, ", "))
	}
	r := &replay{Options: options, aof: files.AOF}
	plans, err := r.plan(ctx, files)
	if err != nil {
		return Progress{}, err
	}
	r.out = newSender(ctx, dial, options.OnWarning, r.report)
	defer r.out.close()
	if err := r.setBloomParameters(ctx); err != nil {
		return Progress{}, err
	}
	for _, p := range plans {
		if err := r.load(ctx, p); err != nil {
			return r.progress, err
		}
		r.finishedBytes += p.file.Size
	}
	r.progress.Bytes = r.finishedBytes
	err = errors.Join(r.checkTypes(ctx), r.checkIndexes())
	return r.progress, err
}

// replay is the state of one [Run].
type replay struct {
	Options
	aof bool
	out *sender

	databases     databases
	indexProblems []indexProblem
	placeholders  placeholders
	packed        packedStrings
	// args and argBytes are memory for the current command of an AOF.
	args     [][]byte
	argBytes []byte

	progress      Progress
	finishedBytes int64
}

// load loads one of Redis's files into the node, first its RDB data and then its commands, and waits for all replies.
func (r *replay) load(ctx context.Context, p filePlan) (err error) {
	r.out.at = position{path: p.file.Path}
	if p.hasRDB {
		err = r.loadRDB(ctx, p.file)
	}
	if err == nil && p.commandsFrom < p.commandsTo {
		err = r.loadCommands(ctx, p)
	}
	// Commands are pipelined, so an error reply concerns an earlier position in the file than err, and takes
	// precedence.
	if failure := r.out.wait(); failure != nil {
		return failure
	}
	if err != nil {
		return r.out.at.wrap(err)
	}
	return nil
}

func (r *replay) report() {
	r.progress.Bytes = r.finishedBytes + r.out.at.offset
	r.OnProgress(r.progress)
}

// position is a place in a file.
type position struct {
	path   string
	offset int64
	// logged is set for a command of an AOF, as opposed to one that writes a key of RDB data.
	logged bool
	// afterPlaceholder is set once there may be [placeholders]. Redis deletes a vector set or an array with its last
	// element, but its placeholder stays. So a later command may fail only here, and must not be skipped.
	afterPlaceholder bool
}

func (p position) wrap(err error) error {
	return fmt.Errorf("%s, offset %d: %w", p.path, p.offset, err)
}
