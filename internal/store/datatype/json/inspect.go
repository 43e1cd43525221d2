package json

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/jsonpath"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// These commands differ in what they reply for a missing key or path, as they do in Redis.
var _ = commands.Add(
	inspectSpec("json.type", perMatch, typeOf, "Returns the types of the values at a path"),
	inspectSpec("json.strlen", perMatch, lengthOf(value.String), "Returns the byte lengths of the strings at a path"),
	inspectSpec("json.arrlen", perMatch, lengthOf(value.Array), "Returns the lengths of the arrays at a path"),
	inspectSpec("json.objlen", perMatch, objectLength, "Returns the numbers of members of the objects at a path"),
	inspectSpec("json.objkeys", perByte, objectKeys, "Returns the member names of the objects at a path"),
)

func inspectSpec(name, complexity string, exec func(call) command.Reply, summary string) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key [path]", Arity: -2, Flags: command.SpecReadOnly, Since: "1.0.0",
		Complexity: complexity, Exec: reading(exec), Summary: summary,
	}
}

// missesLegacy reports whether path is a legacy path that matches nothing.
func (c call) missesLegacy(path *jsonpath.Path) bool {
	return path.IsLegacy() && (!c.Exists() || len(c.matches(path)) == 0)
}

// typeOf implements JSON.TYPE: it returns the type names of the values at a path, or nil if the key is absent or a
// legacy path has no match. As in Redis, RESP3 wraps the reply in one more array. The shard does not know the client's
// protocol, so it returns both forms.
func typeOf(c call) command.Reply {
	var reply command.Reply
	if path := c.path(2); c.Exists() && !c.missesLegacy(path) {
		reply = c.query(path, func(n *document.Node) command.Reply {
			return command.BulkReply([]byte(n.Kind().String()))
		})
	}
	return command.ProtocolReply(reply, arrayReply(reply))
}

// lengthOf returns the handler of JSON.STRLEN or JSON.ARRLEN. As in Redis, an absent key yields nil with a legacy path
// (one that does not begin with $), and an error with a JSONPath.
func lengthOf(kind value.Kind) func(call) command.Reply {
	return func(c call) command.Reply {
		if path := c.path(2); c.Exists() || !path.IsLegacy() {
			return c.queryKind(path, kind, lengthReply)
		}
		return command.Reply{}
	}
}

// objectLength implements JSON.OBJLEN: it returns the number of members of each object at a path. As in Redis, a legacy
// path (one that does not begin with $) yields nil if it matches nothing, and a JSONPath on an absent key is an error.
func objectLength(c call) command.Reply {
	path := c.path(2)
	switch {
	case c.missesLegacy(path):
		return command.Reply{}
	case !c.Exists():
		return c.fail(errNoPath(path, notOfKind[value.Object]))
	}
	return c.queryKind(path, value.Object, lengthReply)
}

// objectKeys implements JSON.OBJKEYS: it returns the member names of each object at a path. As in Redis, a legacy path
// (one that does not begin with $) yields nil if it matches nothing.
func objectKeys(c call) command.Reply {
	path := c.path(2)
	if c.missesLegacy(path) {
		return command.Reply{}
	}
	return c.queryKind(path, value.Object, func(n *document.Node) command.Reply {
		return c.each(slices.Collect(n.Children), nameReply)
	})
}

var _ = commands.Add(
	command.ContainerSpec("json.debug", 0, "1.0.0", "Groups the commands that inspect documents",
		command.HelpSpec("1.0.0")),
	&command.Spec{
		Name: "json.debug|memory", Syntax: "key [path]", Arity: -3, Flags: command.SpecReadOnly, Since: "1.0.0",
		Complexity: perByte, Exec: readingAt(2, memory),
		Summary: "Returns the sizes of the values at a path, in bytes of compact text",
	},
)

// memory implements JSON.DEBUG MEMORY: it returns the size of each value at a path, in bytes of compact JSON text. An
// absent key yields zero with a legacy path (one that does not begin with $), and an empty array with a JSONPath.
func memory(c call) command.Reply {
	switch path := c.path(3); {
	case c.Exists():
		return c.query(path, func(n *document.Node) command.Reply { return command.IntReply(int64(len(n.Text()))) })
	case path.IsLegacy():
		return command.IntReply(0)
	}
	return arrayReply()
}
