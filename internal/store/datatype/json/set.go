package json

import (
	"bytes"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/jsonpath"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = commands.Add(&command.Spec{
	Name: "json.set", Syntax: "key path value [NX | XX] [FPHA <BF16 | FP16 | FP32 | FP64>]", Arity: -4, Flags: grows,
	Since: "1.0.0", Complexity: perByte, Exec: writing("json.set", set),
	Evidence: command.EvidenceOK,
	Summary:  "Creates a document, replaces the values at a path, or adds a member to an object",
})

// condition is NX, XX or neither.
type condition uint8

const (
	always condition = iota
	ifAbsent
	ifPresent
)

// set implements JSON.SET key path value [NX | XX] [FPHA type] [FORMAT JSON]. It replaces the values at the path, or
// creates the document or an object member. FPHA rounds arrays of numbers to a floating-point precision. The reply is
// OK, or nil if nothing was set.
func set(c call) command.Reply {
	path, text, when := c.path(2), c.value(3), always
	for options := c.args[4:]; len(options) > 0 && c.Err() == nil; options = options[1:] {
		switch {
		case syntax.EqualFold(options[0], "nx") && when == always:
			when = ifAbsent
		case syntax.EqualFold(options[0], "xx") && when == always:
			when = ifPresent
		case syntax.EqualFold(options[0], "fpha") && len(options) > 1:
			text, options = c.round(text, options[1]), options[1:]
		default:
			if c.Fail(checkInputFormat(options[:min(len(options), 2)])); c.Err() == nil {
				options = options[1:]
			}
		}
	}
	return okIf(c.put(path, text, when))
}

func okIf(done bool) command.Reply {
	if done {
		return command.OKReply()
	}
	return command.Reply{}
}

// checkInputFormat validates the option FORMAT of JSON.SET and JSON.MERGE. It accepts JSON and STRING, which both mean
// JSON text, and reports BSON as unsupported.
func checkInputFormat(option [][]byte) *katakv.Error {
	switch {
	case len(option) != 2 || !syntax.EqualFold(option[0], "format"):
		return syntax.ErrSyntax
	case syntax.EqualFold(option[1], "bson"):
		return katakv.Errorf(katakv.CodeUnsupported, "FORMAT BSON is not supported: send JSON text")
	case !syntax.EqualFold(option[1], "json") && !syntax.EqualFold(option[1], "string"):
		return syntax.Invalidf("wrong format")
	}
	return nil
}

var precisions = map[string]value.Precision{
	"BF16": value.BFloat16, "FP16": value.Float16, "FP32": value.Float32, "FP64": value.Float64,
}

// round applies the option FPHA of JSON.SET: it rounds all arrays of numbers in a JSON text to the floating-point
// format that option names, such as FP16. The work is charged in advance, with the commas as an estimate of how many
// numbers there are.
func (c call) round(text, option []byte) []byte {
	const numberWork = 256
	name := strings.ToUpper(string(option))
	precision, ok := precisions[name]
	if !ok {
		c.Fail(syntax.Invalidf("invalid FPHA type"))
	}
	if c.Spend(len(text) + numberWork*bytes.Count(text, []byte(","))) {
		if text, ok = precision.RoundArrays(text); !ok {
			c.Fail(syntax.Invalidf("value out of range for %s", strings.Replace(name, "FP", "F", 1)))
		}
	}
	return text
}

// put writes a JSON value for JSON.SET and JSON.MSET, subject to NX or XX. It replaces the matches of a path, or
// creates the value if there are none, and reports whether it did either. A match within another match is skipped,
// because it is replaced with the outer one.
func (c call) put(path *jsonpath.Path, text []byte, when condition) bool {
	if c.Exists() && when != ifAbsent {
		if matches := c.matches(path); len(matches) > 0 {
			for _, n := range document.Outermost(matches) {
				n.Set(text)
			}
			return true
		}
	}
	return when != ifPresent && c.create(path, text)
}

// canPut reports whether a path has matches, or names a member that may be created.
func (c call) canPut(path *jsonpath.Path) bool {
	_, name, _ := path.Split()
	return name != nil || len(c.matches(path)) > 0
}

// create stores a JSON value at a path that has no match yet, and reports whether it did. It can create the document,
// or a member of an existing object. The path must be static: only single names and indexes, without wildcards or
// filters. It returns false without an error if the value exists, or if its parent is missing or is not an object.
func (c call) create(path *jsonpath.Path, text []byte) bool {
	switch parent, name, static := path.Split(); {
	case path.IsRoot():
		if !c.Exists() {
			c.Root().Set(text)
			return true
		}
	case !c.Exists():
		c.Fail(syntax.Invalidf("new objects must be created at the root"))
	case !static:
		c.Fail(syntax.Invalidf("wrong static path"))
	case len(c.matches(path)) > 0:
	case name == nil:
		c.Fail(syntax.Invalidf("array index out of range"))
	default:
		if found := c.matches(parent); len(found) > 0 && found[0].Kind() == value.Object {
			found[0].Add(name, text)
			return true
		}
	}
	return false
}

// JSON.MSET has no Join, because one key can make it fail: with keys in several shards, the executor runs it.
var _ = commands.Add(&command.Spec{
	Name: "json.mset", Syntax: "key path value [key path value ...]", Arity: -4, FirstKey: 1, LastKey: -1, Step: 3,
	Flags: grows, Since: "2.6.0", Complexity: perByte, Exec: setMany, Options: checkTriplets,
	Summary: "Sets values in several documents, atomically; returns nil if it skipped a path without a parent",
})

func checkTriplets(args [][]byte) *katakv.Error {
	if len(args)%3 != 1 {
		return syntax.ErrArguments(args[0])
	}
	return nil
}

// setMany implements JSON.MSET: it applies triplets of key, path and value in order, atomically. All documents are
// edited in memory and validated before the first is written, so an error changes nothing. The reply is OK, or nil if a
// triplet was skipped because its path has no parent.
func setMany(tx command.Tx, args [][]byte) command.Reply {
	documents := map[string]*document.Document{}
	var keys, updated [][]byte
	// All keys are opened before any path can fail, so that the cross-shard executor fetches them in one round.
	for triplet := range slices.Chunk(args[1:], 3) {
		if key := triplet[0]; documents[string(key)] == nil {
			d, err := open(tx, key)
			if err != nil {
				return command.ErrorReply(err)
			}
			documents[string(key)], keys = d, append(keys, key)
		}
	}
	// If a key occurs twice, an earlier triplet may remove the path of a later one. That later triplet is skipped
	// rather than failing the command, so record which paths exist before any change.
	var calls []call
	existed := make([]bool, len(args)/3)
	for triplet := range slices.Chunk(args[1:], 3) {
		c := call{documents[string(triplet[0])], triplet}
		existed[len(calls)] = len(keys) < len(existed) && c.Exists() && len(c.matches(c.path(1))) > 0
		calls = append(calls, c)
	}
	for i, c := range calls {
		if path := c.path(1); c.Err() == nil && (!existed[i] || c.canPut(path)) && c.put(path, c.value(2), always) {
			updated = append(updated, c.args[0])
		}
	}
	for _, key := range keys {
		if err := prepare(tx, key, documents[string(key)]); err != nil {
			return command.ErrorReply(err)
		}
	}
	for _, key := range keys {
		if d := documents[string(key)]; d.Changed() {
			d.Commit()
		}
	}
	for _, key := range updated {
		tx.Event(keyevent.Module, "json.mset", key)
	}
	return okIf(len(updated) == len(args)/3)
}

var _ = commands.Add(&command.Spec{
	Name: "json.merge", Syntax: "key path value [FORMAT JSON]", Arity: -4, Flags: grows, Since: "2.6.0",
	Complexity: perByte, Exec: writing("json.merge", merge),
	Evidence: command.EvidenceOK,
	Summary:  "Applies a JSON merge patch (RFC 7396) to the values at a path",
})

// merge implements JSON.MERGE: it applies a JSON merge patch (RFC 7396) to each value at a path. If the path has no
// match, it stores the patch there as a new value, as JSON.SET would.
func merge(c call) command.Reply {
	path, text := c.path(2), c.value(3)
	if len(c.args) > 4 {
		c.Fail(checkInputFormat(c.args[4:]))
	}
	var matches []*document.Node
	if c.Exists() {
		matches = c.matches(path)
	}
	patch := c.Literal(text)
	for i := 0; i < len(matches) && c.Spend(len(text)); i++ {
		matches[i].Merge(patch)
	}
	return okIf(len(matches) > 0 || c.create(path, text))
}

var _ = commands.Add(
	deleteSpec("json.del", "Deletes the values at a path, and the key if that leaves the document empty"),
	deleteSpec("json.forget", "Like JSON.DEL"),
)

func deleteSpec(name, summary string) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key [path]", Arity: -2, Flags: command.SpecWrite, Since: "1.0.0", Complexity: perByte,
		Evidence: command.EvidencePositive, Exec: writing("json.del", deleteValues),
		Summary: summary,
	}
}

// deleteValues implements JSON.DEL and JSON.FORGET: it removes the values at a path, and returns how many it removed.
// If that leaves the root array or object empty, it deletes the key too.
func deleteValues(c call) command.Reply {
	path := c.path(2)
	if !c.Exists() {
		return command.IntReply(0)
	}
	removed := c.Remove(c.matches(path))
	if removed > 0 && c.Root().Len() == 0 {
		c.Delete()
	}
	return command.IntReply(int64(removed))
}

var _ = commands.Add(&command.Spec{
	Name: "json.clear", Syntax: "key [path]", Arity: -2, Flags: command.SpecWrite, Since: "2.0.0", Complexity: perByte,
	Evidence: command.EvidencePositive, Exec: writing("json.clear", clearValues),
	Summary: "Empties the arrays and objects at a path, and sets the numbers to 0",
})

var clearedValues = map[value.Kind][]byte{
	value.Integer: []byte("0"), value.Float: []byte("0"), value.Array: []byte("[]"), value.Object: []byte("{}"),
}

// clearValues implements JSON.CLEAR: it empties the arrays and objects at a path, sets the numbers to zero, and returns
// how many values changed. A match within another match is not counted, because it is removed with the outer one's
// content.
func clearValues(c call) command.Reply {
	cleared := int64(0)
	for _, n := range document.Outermost(c.matches(c.path(2))) {
		kind := n.Kind()
		if kind.IsContainer() && n.Len() > 0 || kind.IsNumber() && value.ParseNumber(n.Text()).Float != 0 {
			n.Set(clearedValues[kind])
			cleared++
		}
	}
	return command.IntReply(cleared)
}
