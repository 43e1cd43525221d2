package json

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/json/jsonpath"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxReplyBytes is the store's limit for the reply to one command. Texts are abandoned as soon as they exceed it.
const maxReplyBytes = katakv.MaxValueBytes

var errLongReply = katakv.Errorf(katakv.CodeTooLarge,
	"the reply would exceed %d MiB: read fewer values at a time, or use less formatting", maxReplyBytes>>20)

var _ = commands.Add(&command.Spec{
	Name: "json.get", Arity: -2, Flags: command.SpecReadOnly, Since: "1.0.0", Complexity: perByte, Exec: reading(get),
	Syntax:  "key [INDENT indent] [NEWLINE newline] [SPACE space] [FORMAT <STRING | EXPAND1 | EXPAND>] [path ...]",
	Summary: "Returns the values at one or more paths as JSON text",
})

// get implements JSON.GET. With one path it returns the matches as JSON text, and with several a JSON object that has a
// member for each path. FORMAT EXPAND or EXPAND1 returns an array of RESP values for each path instead. An absent key
// yields nil.
func get(c call) command.Reply {
	paths, style, format := c.parseGet(make([]*jsonpath.Path, 0, 1))
	switch {
	case !c.Exists():
		return command.Reply{}
	case format != asText:
		var replies []command.Reply
		for _, path := range paths {
			replies = append(replies, c.each(c.matches(path), c.formatter(format, style)))
		}
		return arrayReply(replies...)
	case len(paths) > 1:
		return c.textReply(c.textOfPaths(paths), style)
	}
	text := c.textOfPath(paths[0], paths[0].IsLegacy())
	if text == nil {
		return c.fail(errNoPath(paths[0], ""))
	}
	return c.textReply(text, style)
}

// parseGet parses the arguments of JSON.GET, in which formatting options and paths may be mixed. It appends the paths
// to paths, or the root path if there are none. Errors are recorded in the document.
func (c call) parseGet(paths []*jsonpath.Path) (_ []*jsonpath.Path, style value.Style, format replyFormat) {
	for i := 2; i < len(c.args) && c.Err() == nil; i++ {
		operand := func() []byte {
			if i++; i < len(c.args) {
				return c.args[i]
			}
			c.Fail(syntax.ErrArguments(c.args[0]))
			return nil
		}
		switch arg := c.args[i]; {
		case syntax.EqualFold(arg, "indent"):
			style.Indent = operand()
		case syntax.EqualFold(arg, "newline"):
			style.Newline = operand()
		case syntax.EqualFold(arg, "space"):
			style.Space = operand()
		case syntax.EqualFold(arg, "format"):
			format = c.parseFormat(operand(), "string")
		case syntax.EqualFold(arg, "noescape"): // an option of RedisJSON 1
		default:
			paths = append(paths, c.path(i))
		}
	}
	if len(paths) == 0 {
		paths = append(paths, defaultPath)
	}
	return paths, style, format
}

// openingBracket has no spare capacity, so appending to it copies it.
var openingBracket = []byte{'['}

// textOfPath returns the text of a JSON array with all matches of a path, for JSON.GET and JSON.MGET. With firstOnly,
// which is how a legacy path is answered, it returns just the first match, or nil. It records an error and stops early
// if the text exceeds the limit for a reply.
func (c call) textOfPath(path *jsonpath.Path, firstOnly bool) []byte {
	if path.IsRoot() && firstOnly {
		return c.Root().Text()
	} else if path.IsRoot() {
		return append(c.Root().AppendText(openingBracket), ']')
	}
	matches := c.matches(path)
	if firstOnly {
		if len(matches) == 0 {
			return nil
		}
		return matches[0].Text()
	}
	text := openingBracket
	for i := 0; i < len(matches) && c.fitsReply(len(text)); i++ {
		if i > 0 {
			text = append(text, ',')
		}
		text = matches[i].AppendText(text)
	}
	return append(text, ']')
}

// textOfPaths returns the reply text of JSON.GET with several paths: a JSON object with a member for each distinct
// path. If all are legacy paths (those that do not begin with $), each member is the path's first match, which must
// exist. Otherwise each member is an array of all matches.
func (c call) textOfPaths(paths []*jsonpath.Path) []byte {
	legacy := true
	for _, path := range paths {
		legacy = legacy && path.IsLegacy()
	}
	text, seen := []byte{'{'}, map[string]bool{}
	for _, path := range paths {
		if seen[string(path.Text())] || !c.fitsReply(len(text)) {
			continue
		}
		seen[string(path.Text())] = true
		found := c.textOfPath(path, legacy)
		if found == nil {
			c.Fail(errNoPath(path, ""))
		}
		text = append(append(text, value.Quote(path.Text())...), ':')
		text = append(append(text, found...), ',')
	}
	return append(text[:len(text)-1], '}')
}

func (c call) fitsReply(bytes int) bool {
	if bytes > maxReplyBytes {
		c.Fail(errLongReply)
	}
	return c.Err() == nil
}

// textReply returns compact JSON text as a bulk reply, formatted with the INDENT, NEWLINE and SPACE options of
// JSON.GET. It records an error if the formatted text exceeds the limit for a reply.
func (c call) textReply(text []byte, style value.Style) command.Reply {
	if style.IsCompact() {
		return command.BulkReply(text)
	}
	// The formatted length is unknown, so formatting is retried with a growing limit. Each limit is charged as work in
	// advance, so that the store can move a long read off the core before it is done.
	for limit := 4 * (len(text) + 1); c.Spend(min(limit, maxReplyBytes)); limit *= 4 {
		formatted, ok := style.Append(nil, text, min(limit, maxReplyBytes))
		if ok {
			return command.BulkReply(formatted)
		}
		c.fitsReply(len(formatted))
	}
	return command.Reply{}
}

var _ = commands.Add(&command.Spec{
	Name: "json.mget", Syntax: "key [key ...] path", Arity: -3, FirstKey: 1, LastKey: -2, Step: 1,
	Flags: command.SpecReadOnly, Since: "1.0.0", Complexity: perByte, Join: command.JoinArray, Exec: getMany,
	Options: syntax.Check(lastPath), Summary: "Returns the values at a path in several documents",
})

func lastPath(args [][]byte) (*jsonpath.Path, *katakv.Error) { return parsePath(args[len(args)-1]) }

// getMany implements JSON.MGET: for each key it returns the matches of one path as JSON text. The element is nil if the
// key is absent or holds another type, or if a legacy path (one that does not begin with $) has no match. The size
// limit applies to all texts together.
func getMany(tx command.Tx, args [][]byte) command.Reply {
	path, _ := lastPath(args)
	replies, total := make([]command.Reply, len(args)-2), 0
	for i := range replies {
		d, err := open(tx, args[1+i])
		if err != nil || !d.Exists() { // a key of another type counts as absent
			continue
		}
		c := call{d, args}
		text := c.textOfPath(path, path.IsLegacy())
		if total += len(text); !c.fitsReply(total) {
			return command.ErrorReply(c.Err())
		}
		if text != nil {
			replies[i] = command.BulkReply(text)
		}
	}
	return arrayReply(replies...)
}
