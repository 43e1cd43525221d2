package replay

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/store/aof"
	"github.com/katakv/katakv/internal/store/rdb"
)

// filePlan says what to load of a file.
type filePlan struct {
	file *redisfiles.File
	// hasRDB is set if the file begins with RDB data.
	hasRDB bool
	// commandsFrom and commandsTo are the offsets between which it has complete commands and transactions.
	commandsFrom, commandsTo int64
}

// plan is the first pass over Redis's files, before anything is loaded. It finds each file's RDB data and complete
// commands, and fails on a damaged AOF. It also sets the numbers under which the databases are loaded.
func (r *replay) plan(ctx context.Context, files *redisfiles.Set) ([]filePlan, error) {
	var plans []filePlan
	for i, file := range files.Files {
		p := filePlan{file: file, hasRDB: !files.AOF || beginsWithRDB(file)}
		if files.AOF && (!p.hasRDB || !file.OnlyRDB) {
			if err := r.scan(ctx, &p); err != nil {
				return nil, err
			}
			if err := r.checkEnd(p, i == len(files.Files)-1); err != nil {
				return nil, position{path: file.Path, offset: p.commandsTo}.wrap(err)
			}
		}
		plans = append(plans, p)
	}
	// The scans have applied all SWAPDBs to the mapping. The load applies them again, so starting from the inverse puts
	// each database under its final number without moving a key.
	r.databases = r.databases.inverse()
	return plans, nil
}

func beginsWithRDB(file *redisfiles.File) bool {
	head := make([]byte, len("VALKEY"))
	n, _ := file.Reader().ReadAt(head, 0) // the next read reports an error
	return rdb.HasMagic(string(head[:n]))
}

// scan reads an AOF file without executing it, and sets the range of offsets in p that holds complete commands and
// transactions. As in Redis, a MULTI without its EXEC is left out. scan applies the SWAPDBs in that range to
// r.databases. A truncated end is no error here: checkEnd decides on it.
func (r *replay) scan(ctx context.Context, p *filePlan) (err error) {
	if p.hasRDB {
		if p.commandsFrom, err = r.skipRDB(ctx, p.file); err != nil {
			return position{path: p.file.Path, offset: p.commandsFrom}.wrap(err)
		}
		if isEndMark(p.file, p.commandsFrom) {
			p.commandsFrom = p.file.Size
		}
	}
	in := aof.NewReader(p.file.Reader(), p.commandsFrom)
	swapped, inTransaction := r.databases, false
	for {
		name, err := r.readName(in)
		if !inTransaction { // no MULTI is open, so everything before this command will be loaded
			p.commandsTo, r.databases = in.Start(), swapped
		}
		if string(name) == "swapdb" {
			var args [][]byte
			args, err = r.readArgs(in, in.Left())
			if a, b, ok := parseSwap(args); ok && err == nil {
				swapped = swapped.swapped(a, b)
			}
		}
		if err == nil {
			err = in.Skip()
		}
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, aof.ErrTruncated):
			return nil
		case err != nil:
			return position{path: p.file.Path, offset: in.Start()}.wrap(
				fmt.Errorf("the AOF is damaged: %w. Restore it from a backup, or %s", err, repairAdvice))
		case ctx.Err() != nil:
			return ctx.Err()
		}
		inTransaction = string(name) == "multi" || inTransaction && string(name) != "exec"
	}
}

// endMarkBytes is the length of the hexadecimal mark that ends the reply to SYNC.
const endMarkBytes = 40

// isEndMark reports whether a file has only the mark that redis-cli --rdb leaves in a pipe, from an offset on.
func isEndMark(file *redisfiles.File, offset int64) bool {
	rest := make([]byte, endMarkBytes+1)
	n, _ := file.Reader().ReadAt(rest, offset) // the next read reports an error
	_, err := hex.DecodeString(string(rest[:n]))
	return n == endMarkBytes && err == nil
}

const repairAdvice = "copy it and run 'redis-check-aof --fix', which discards everything from there on"

// checkEnd applies Redis's rule for an AOF file that ends within a command or transaction, as after a crash. That is
// accepted, with a warning, only for the last file and with aof-load-truncated. In an earlier file it would leave a
// gap.
func (r *replay) checkEnd(p filePlan, last bool) error {
	const truncated = "the file ends within a command or transaction"
	switch {
	case p.commandsTo == p.file.Size:
	case !last:
		return errors.New(truncated + ", and is not the last one of the AOF: restore it from a backup")
	case !r.LoadTruncated:
		return errors.New(truncated + ": set aof-load-truncated yes to load everything before it")
	default:
		r.OnWarning(fmt.Sprintf("%s, offset %d: %s, so its last %d bytes are not loaded",
			p.file.Path, p.commandsTo, truncated, p.file.Size-p.commandsTo))
	}
	return nil
}
