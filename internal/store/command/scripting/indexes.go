package scripting

import (
	"bytes"
	"iter"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// A script cannot wait for the shard that stores the search index definitions. If it may call FT.INFO, the client's
// node reads them first, and attaches them to the source. The attachment begins with one of these kinds.
const (
	allIndexes   = 'a' // followed by a [schema.Excerpt] of everything
	namedIndexes = 'n' // followed by an excerpt for the names that [scriptWords] yields
	indexesError = 'e' // followed by the error reply of the read
)

// maxAllIndexesBytes limits what is sent with each call of a script for indexes that it does not name.
const maxAllIndexesBytes = 64 << 10

const indexInfoCommand = "ft.info"

var (
	errIndexesNotAttached = syntax.Invalidf("FT.INFO in a script needs " +
		"the command's name spelled out in the source or in an argument")
	errIndexNotNamed = syntax.Invalidf("with over %d KiB of index definitions, "+
		"FT.INFO in a script needs the index name as a key, an argument or a quoted string", maxAllIndexesBytes>>10)
)

// SourceNeedsIndexes reports whether a script or library contains "ft.info", in any case. Such a script may call
// FT.INFO, so the client's node must attach the search index definitions to it. It searches for the dot, which has no
// case, and compares only the text around each one.
func SourceNeedsIndexes(source []byte) bool {
	const dotAt = len("ft")
	for at := dotAt; at < len(source); at++ {
		skipped := bytes.IndexByte(source[at:], '.')
		if skipped < 0 {
			break
		}
		at += skipped
		if word := source[at-dotAt:]; syntax.EqualFold(word[:min(len(word), len(indexInfoCommand))], indexInfoCommand) {
			return true
		}
	}
	return false
}

// ArgumentsNeedIndexes reports whether a script gets the name of FT.INFO as an argument.
func ArgumentsNeedIndexes(op *command.Operation) bool {
	return slices.ContainsFunc(op.Args[scriptCount:], func(arg []byte) bool {
		return syntax.EqualFold(arg, indexInfoCommand)
	})
}

// IndexCatalog has the definitions of all search indexes.
type IndexCatalog interface {
	// Bytes returns their size.
	Bytes() int
	// Excerpt returns those with a wanted name or alias.
	Excerpt(wanted func(name string) bool) schema.Excerpt
}

// WithIndexes returns a copy of an EVAL with the search index definitions attached to its source, for FT.INFO: a
// running script cannot wait for the shard that stores them. If they are large, it attaches only those that the script
// names. If reading them has failed with err, it attaches the error, which FT.INFO then returns. op must have the
// script's source, not its hash.
func WithIndexes(op *command.Operation, c IndexCatalog, err *katakv.Error) command.Operation {
	source, _ := lualib.DetachIndexes(op.Args[scriptSource])
	var attachment []byte
	switch {
	case err != nil:
		attachment = command.AppendReply([]byte{indexesError}, new(command.ErrorReply(err)))
	case c.Bytes() <= maxAllIndexesBytes:
		attachment = append([]byte{allIndexes}, c.Excerpt(func(string) bool { return true })...)
	default:
		named := map[string]bool{}
		for word := range scriptWords(source, op.Args[scriptKeys:]) {
			named[string(word)] = true
		}
		attachment = append([]byte{namedIndexes}, c.Excerpt(func(name string) bool { return named[name] })...)
	}
	next := *op
	next.Args = slices.Clone(op.Args)
	next.Args[scriptSource] = lualib.AttachIndexes(source, attachment)
	return next
}

// scriptWords yields the strings that a script may use as index names: its keys and arguments, and the parts of its
// source between any two quotes.
func scriptWords(source []byte, args [][]byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if !slices.ContainsFunc(args, func(arg []byte) bool { return !yield(arg) }) {
			bytes.FieldsFuncSeq(source, func(c rune) bool { return c == '\'' || c == '"' })(yield)
		}
	}
}

// indexInfo executes FT.INFO in a script, from the index definitions that the client's node has attached to the source;
// see [WithIndexes]. The reply lacks the statistics that only the shards know.
func (r *scriptRun) indexInfo(args [][]byte) command.Reply {
	source, attachment := lualib.DetachIndexes(r.args[scriptSource])
	if len(attachment) == 0 {
		return command.ErrorReply(errIndexesNotAttached)
	}
	r.state.Spend(len(r.args[scriptSource]) + len(r.args))
	switch attachment[0] {
	case indexesError:
		if reply, _, err := command.DecodeReply(attachment[1:]); err == nil && reply.Kind == command.ReplyError {
			return reply
		}
		return command.ErrorReply(errIndexesNotAttached)
	case namedIndexes:
		// Only the indexes that the script names are attached. Any other may exist, and must not be reported as
		// unknown.
		if !containsWord(scriptWords(source, r.args[scriptKeys:]), args[1]) {
			return command.ErrorReply(errIndexNotNamed)
		}
	}
	ix, err := schema.Excerpt(attachment[1:]).Lookup(r.database, args[1])
	switch {
	case err != nil:
		return invalid(err)
	case ix == nil: // Scripts look for the text of either Redis Stack or Redis 8. Redisson knows only the latter.
		return command.ErrorReply(syntax.Invalidf("Unknown index name '%s': no such index", syntax.Printable(args[1])))
	case r.authorize.CheckPrefixes != nil:
		spec := command.Named(indexInfoCommand)
		if err := r.recordDenial(r.authorize.CheckPrefixes(spec, args, ix.Prefixes)); err != nil {
			return command.ErrorReply(err)
		}
	}
	r.replyDepth = command.MaxReplyDepth
	return ix.DefinitionReply(r.protocol)
}

func containsWord(words iter.Seq[[]byte], wanted []byte) bool {
	for word := range words {
		if bytes.Equal(word, wanted) {
			return true
		}
	}
	return false
}
