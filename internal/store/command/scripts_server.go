package command

import (
	"slices"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/script"
)

// scriptServerCommands are commands that scripts may call although the server answers them, and no shard.
var scriptServerCommands = map[string]func(r *scriptRun, args [][]byte) Reply{
	"ping": func(_ *scriptRun, args [][]byte) Reply {
		if len(args) > 1 {
			return BulkReply(args[1])
		}
		return StatusReply("PONG")
	},
	"echo": func(_ *scriptRun, args [][]byte) Reply { return BulkReply(args[1]) },
	"time": func(r *scriptRun, _ [][]byte) Reply {
		now := r.tx.Now()
		return TextsReply([][]byte{number(uint64(now / 1000)), number(uint64(now % 1000 * 1000))})
	},
	"lastsave": func(r *scriptRun, _ [][]byte) Reply { return IntReply(r.tx.Now() / 1000) },
	"info":     scriptInfo,
	"select":   (*scriptRun).selectDatabase,
	"flushall": (*scriptRun).flushAll,
	"publish":  (*scriptRun).publish,
	"spublish": (*scriptRun).publish,
}

// scriptInfo answers INFO with the fields by which scripts choose their commands. All others describe a node, and a
// script may run on any.
func scriptInfo(_ *scriptRun, args [][]byte) Reply {
	hasServer := func(name []byte) bool {
		return equalFold(name, "server") || equalFold(name, "default") || equalFold(name, "all") ||
			equalFold(name, "everything")
	}
	if len(args) > 1 && !slices.ContainsFunc(args[1:], hasServer) {
		return BulkReply([]byte{})
	}
	return BulkReply([]byte("# Server\r\nredis_version:" + script.RedisVersion + "\r\n"))
}

func (r *scriptRun) selectDatabase(args [][]byte) Reply {
	n, ok := ParseInt(args[1])
	switch {
	case !ok || !DatabaseExists(n):
		return ErrorReply(ErrNoDatabase)
	case n == int64(r.tx.Database()%slot.Single):
		r.database = r.tx.Database()
	case n == 0 && r.tx.Reach() == OwnShard: // only the client's node knows which database that is
		r.tx.Refuse(ErrLacksSlots)
		panic(errTransactionRefused)
	case n == 0:
		r.database = r.tx.DatabaseZero()
	default:
		r.database = uint8(n)
	}
	return OKReply()
}

// flushAll executes FLUSHALL as a FLUSHDB of each database.
func (r *scriptRun) flushAll(args [][]byte) Reply {
	if r.tx.Reach() == OneSlot {
		return ErrorReply(errScriptNever)
	}
	reply := replyUnless(CheckFlush(args), OKReply())
	for database := uint8(0); database <= slot.Single && reply.Kind != ReplyError; database++ {
		reply = r.callShard(table["flushdb"], database, [][]byte{[]byte("flushdb")})
	}
	return reply
}

// maxScanDoublings bounds how often [scriptRun.widenScan] doubles COUNT, and maxWidenedCount the result. It lies below
// the 8,000 values that a script can unpack.
const maxScanDoublings, maxWidenedCount = 16, 4096

// widenScan doubles the COUNT of each further SCAN on a workspace. There, each page costs a request to a shard and a
// new run of the script, so a loop over small pages would take quadratic time.
func (r *scriptRun) widenScan(args [][]byte) [][]byte {
	o, err := ParseScan(args)
	doublings := min(r.scans, maxScanDoublings)
	if r.scans++; err != nil || doublings == 0 || o.Count >= maxWidenedCount || r.tx.Reach() != AllShards {
		return args
	}
	return append(args, []byte("count"), number(uint64(min(o.Count<<doublings, maxWidenedCount))))
}
