package server

import (
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/ft"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
)

var (
	errNoSearch          = katakv.Errorf(katakv.CodeUnsupported, "this port has no search service")
	errSearchAfterWrites = katakv.Errorf(katakv.CodeUnsupported,
		"a search cannot see the earlier writes of its transaction: send it after EXEC, or pipeline without MULTI")
	errDefinitionInMulti = katakv.Errorf(katakv.CodeUnsupported,
		"indexes and aliases cannot change inside a transaction, except by FT.CREATE: "+
			"send the command outside MULTI")
	errCreateWithRequestID = katakv.Errorf(katakv.CodeUnsupported,
		"a request id does not cover FT.CREATE: send it outside MULTI, or use EXEC without KATA ONCE")
	errLargeSearches = katakv.Errorf(katakv.CodeTooLarge,
		"the search results of this transaction exceed %d MiB: pipeline without MULTI", search.MaxReplyBytes>>20)
)

// search answers an FT.* command.
func (r *request) search() {
	if !r.CheckLevel() {
		return
	}
	if r.W.Len() == 0 {
		r.W.Free() // thousands of queries may wait for their turn
	}
	r.writeSearch(r.executeSearch(r.Spec, r.Args, r.db.current()))
}

// executeSearch executes an FT.* command in a database, and returns its reply, which is charged to the node's budget
// for unread replies. A denied permission is recorded in the ACL log.
func (r *request) executeSearch(spec *command.Spec, args [][]byte, database uint8) *command.Reply {
	// Search frameworks exit if a write fails, so the router retries this connection's writes from now on.
	r.submitter.RetryWrites = true
	if r.server.config.Search == nil {
		return new(command.ErrorReply(errNoSearch))
	}
	call := ft.Call{
		Spec: spec, Args: args, Database: database, Protocol: r.W.ModuleProtocol(),
		User: r.identity.user, Client: r.link.net, Forward: r.Forward, OnIndex: r.confirmDocuments,
		HoldReply: r.output.replies.hold,
		AwaitCapacity: func() error {
			// A transaction must not wait for its own share.
			if r.output.replies.memory.Bytes() == 0 && !r.output.replies.awaitBudget() {
				return errUnread
			}
			return nil
		},
	}
	reply := r.server.config.Search.Execute(r.server.ctx, &call)
	if d := call.Denial; d.Reason != access.Allowed {
		r.server.recorder.LogDenial(r.status, d.Reason, d.Object, call.User.Name(), r.identity.denialContext())
	}
	return &reply
}

// isGlide reports whether a library name is that of Valkey GLIDE, such as GlideJS or GlidePy. GLIDE defaults to RESP3,
// but understands only the RESP2 shapes of JSON and search replies, which Valkey sends in both protocols.
func isGlide(library string) bool { return strings.HasPrefix(library, "Glide") }

// writeSearch writes the reply to an FT.* command.
func (r *request) writeSearch(reply *command.Reply) {
	defer r.W.SetProtocol(r.W.Protocol())
	r.W.SetProtocol(r.W.ModuleProtocol())
	r.writeChunked(reply)
}

// writeChunked encodes the reply to an FT.* command recursively, and flushes between elements, so that a long reply
// needs no second, encoded copy. It stops if the connection fails.
func (r *request) writeChunked(reply *command.Reply) {
	switch {
	case reply.Kind == command.ReplyError && reply.Err.Code == katakv.CodeInvalid:
		r.W.Error(reply.Err.Message) // Redis's search errors have no prefix, and clients compare their texts
	case reply.Kind == command.ReplyArray:
		r.W.ArrayHeader(len(reply.Array))
	case reply.Kind == command.ReplyMap:
		r.W.MapHeader(len(reply.Array) / 2)
	default:
		r.Reply(reply)
		return
	}
	for i := range reply.Array {
		if r.W.Len() >= control.FlushBytes && (r.sequencer.Ending() || !r.SendPartial()) {
			return
		}
		r.writeChunked(&reply.Array[i])
	}
}

func createsIndex(spec *command.Spec) bool { return spec.Name == "ft.create" }

// checkQueuedSearch returns an error if an FT.* command cannot be queued in MULTI. Searches run before the
// transaction's other commands, so one that follows a write is rejected: it would not see that write. Of the commands
// that change indexes, only FT.CREATE is allowed.
func (r *request) checkQueuedSearch() *katakv.Error {
	switch level := r.Topology.Map.FeatureLevel; {
	case level < r.Spec.FeatureLevel:
		return command.FeatureLevelError(r.Spec.FullName(), r.Spec.FeatureLevel, level)
	case r.Spec.Flags.Has(command.SpecWrite) && !createsIndex(r.Spec): // a new index covers earlier writes too
		return errDefinitionInMulti
	case r.transaction.writes && ft.ReadsDocuments(r.Spec):
		return errSearchAfterWrites
	}
	return nil
}

// runQueuedSearches executes the searches of a transaction before its other commands, whose writes they must not see.
// It returns the replies in order.
func (r *request) runQueuedSearches(commands []queuedCommand) (replies []*command.Reply) {
	selected, size := r.db.selected, 0
	for _, q := range commands {
		switch selected = r.db.selectedAfter(q, selected); {
		case !ft.ReadsDocuments(q.spec):
		case size > search.MaxReplyBytes:
			replies = append(replies, new(command.ErrorReply(errLargeSearches)))
		default:
			reply := r.executeSearch(q.spec, q.args, r.db.internal(selected))
			replies, size = append(replies, reply), size+reply.Bytes()
		}
	}
	return replies
}
