package replay

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/aof"
)

// maxToleratedWarnings keeps an AOF with many failing commands from flooding the log.
const maxToleratedWarnings = 20

// dataErrors begin the replies that depend only on the data, so that Redis gives them, too. It ignores them when it
// loads an AOF. Any other error would leave the node with other data than Redis.
var dataErrors = []string{
	"WRONGTYPE", "NOGROUP", "BUSYGROUP", "BUSYKEY", "ERR no such key", "ERR index out of range",
	"ERR value is not an integer", "ERR hash value is not an integer", "ERR increment or decrement would overflow",
	"ERR The ID specified in X", "ERR The XGROUP subcommand requires the key to exist",
}

// filterFull begins the reply to an addition that Redis logs although it fails. No placeholder can cause it.
const filterFull = "ERR non scaling filter is full"

// nodeErrors begin the replies that are about the node, such as its full disk, and not about the command.
var nodeErrors = []string{"MISCONF", "OOM", "TRYAGAIN", "UNKNOWN", "CLUSTERDOWN"}

// rejected handles the node's error reply to the i-th command of a batch. Redis ignores an AOF command that fails
// because of the data, so such an error only causes a warning. Any other error ends the load, because the node would
// otherwise have other data than Redis.
func (s *sender) rejected(b *batch, i int, reply string) {
	args, origin := firstArgs(b.data[b.starts[i]:]), b.origins[i]
	err := fmt.Errorf("%s failed: %s", describe(args), reply)
	switch {
	case strings.HasPrefix(reply, "MISCONF"): // its advice is for a running cluster
		err = errors.New("the disk is nearly full: KataKV needs room for its own copy of the data")
	case !origin.logged, hasPrefix(reply, nodeErrors): // fatal, and rewriting the AOF would not help
	case isTolerated(args[0], reply, origin.afterPlaceholder):
		if s.tolerated.Add(1) <= maxToleratedWarnings {
			s.warn(origin.wrap(err).Error() + ". Redis skips such a command, too")
		}
		return
	default:
		err = fmt.Errorf("%w. To load this AOF, first %s", err, rewriteAdvice)
	}
	s.fail(origin.wrap(err))
}

// isTolerated reports whether a command's error reply leaves the node with the same data as Redis, which ignores it.
func isTolerated(name []byte, reply string, afterPlaceholder bool) bool {
	if isAny(name, "eval", "evalsha", "fcall") { // Redis keeps the writes of a script that fails, and KataKV does not
		return strings.HasPrefix(reply, "NOSCRIPT") && !afterPlaceholder
	}
	return strings.HasPrefix(reply, filterFull) || hasPrefix(reply, dataErrors) && !afterPlaceholder
}

func hasPrefix(reply string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(reply, prefix) })
}

// firstArgs returns the name and the first argument of the command with which data begins.
func firstArgs(data []byte) (args [][]byte) {
	in := aof.NewReader(io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), 0)
	count, _ := in.Next() // the sender has encoded it
	for range min(count, 2) {
		arg, _ := in.AppendArg(nil, katakv.MaxCommandBytes)
		args = append(args, arg)
	}
	return args
}
