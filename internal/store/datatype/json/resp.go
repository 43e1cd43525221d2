package json

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
	"github.com/katakv/katakv/internal/store/syntax"
)

// replyFormat says how a JSON value becomes a reply.
type replyFormat uint8

const (
	asText        replyFormat = iota
	expandScalars             // FORMAT EXPAND1: strings and containers remain JSON text
	expandAll                 // FORMAT EXPAND: the types of RESP3
	tagged                    // JSON.RESP: a container is an array that begins with its bracket
)

// parseFormat parses the operand of the option FORMAT, which selects how JSON values become replies. textName is the
// word for plain JSON text, which differs by command: STRING in JSON.GET, and STRINGS in JSON.ARRPOP.
func (c call) parseFormat(name []byte, textName string) replyFormat {
	switch {
	case syntax.EqualFold(name, "expand"):
		return expandAll
	case syntax.EqualFold(name, "expand1"):
		return expandScalars
	case !syntax.EqualFold(name, textName):
		c.Fail(syntax.Invalidf("wrong reply format"))
	}
	return asText
}

// formatter returns the function that converts a JSON value into a reply in a format: either JSON text in the given
// style, or native RESP values. FORMAT EXPAND1 converts only numbers, booleans and null.
func (c call) formatter(format replyFormat, style value.Style) func(*document.Node) command.Reply {
	return func(n *document.Node) command.Reply {
		kind := n.Kind()
		if format == asText || format == expandScalars && (kind == value.String || kind.IsContainer()) {
			return c.textReply(n.Text(), style)
		}
		return c.expand(n, format)
	}
}

// expand converts a JSON value recursively into native RESP values, for FORMAT EXPAND and JSON.RESP. The tagged format
// of JSON.RESP uses no RESP3 maps or booleans: a boolean is a status reply, and a container is an array that begins
// with "[" or "{". Each container is charged to the command's work limit before it is allocated.
func (c call) expand(n *document.Node, format replyFormat) command.Reply {
	switch n.Kind() {
	case value.Null:
		return command.Reply{}
	case value.Boolean:
		if format == tagged {
			return command.StatusReply(string(n.Text()))
		}
		return command.Reply{Kind: command.ReplyBool, Int: command.FlagReply(string(n.Text()) == "true").Int}
	case value.Integer, value.Float:
		return numberReply(n.Text())
	case value.String:
		return command.BulkReply(value.Unquote(n.Text()))
	}
	reply, bracket, size := arrayReply(), "[", n.Len()
	if n.Kind() == value.Object {
		reply.Kind, bracket, size = command.ReplyMap, "{", 2*size
	}
	if !c.Allocate(replyWork * (1 + size)) {
		return reply
	}
	if reply.Array = make([]command.Reply, 0, 1+size); format == tagged {
		reply.Kind, reply.Array = command.ReplyArray, append(reply.Array, command.StatusReply(bracket))
	}
	for child := range n.Children {
		if child.Name() != nil {
			reply.Array = append(reply.Array, nameReply(child))
		}
		reply.Array = append(reply.Array, c.expand(child, format))
	}
	return reply
}

func nameReply(member *document.Node) command.Reply {
	return command.BulkReply(value.Unquote(member.Name()))
}

func numberReply(text []byte) command.Reply {
	n := value.ParseNumber(text)
	if n.IsInt {
		return command.IntReply(n.Int)
	}
	return command.DoubleReply(n.Float)
}

var _ = commands.Add(&command.Spec{
	Name: "json.resp", Syntax: "key [path]", Arity: -2, Flags: command.SpecReadOnly, Since: "1.0.0",
	Complexity: perByte, Exec: reading(getAsRESP), Summary: "Returns the values at a path as nested RESP arrays",
})

func getAsRESP(c call) command.Reply {
	if path := c.path(2); c.Exists() {
		return c.query(path, c.formatter(tagged, value.Style{}))
	}
	return command.Reply{}
}
