package ft

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/queries"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Node is the local node.
type Node interface {
	Topology() *router.Topology
}

// Settings changes the cluster map. An error is a [*katakv.Error].
type Settings interface {
	Change(context.Context, placement.Change) error
}

// Service executes the search commands of one node's clients.
type Service struct {
	node     Node
	settings Settings
	indexes  *queries.Service
	hub      *activity.Hub
	budget   *account.Budget
	// largeBytes is the most that one query may use.
	largeBytes int
	cursors    cursors
}

// New returns a service that also answers other nodes' requests for its cursors. Call it before the node starts.
// Queries reserve from budget. memoryBytes is the memory of the whole node.
func New(
	node Node, settings Settings, indexes *queries.Service, hub *activity.Hub,
	budget *account.Budget, memoryBytes int64,
) *Service {
	s := &Service{
		node: node, settings: settings, indexes: indexes, hub: hub, budget: budget, largeBytes: largeBytes(memoryBytes),
	}
	s.cursors.open, s.cursors.maxBytes = make(map[uint64]*cursor), s.largeBytes/2
	activity.Handle(hub, activity.QueryCursor, s.serveCursor)
	return s
}

// Call is a command and its client.
type Call struct {
	// Spec is the result of [command.Resolve] for Args, and must be in [command.GroupSearch].
	Spec     *command.Spec
	Args     [][]byte
	Database uint8 // the internal number
	Protocol int   // of RESP, which determines the shape of the reply
	User     *access.User
	Client   router.Client // may be nil
	// Forward executes writes for the client. Only the commands that drop an index with its documents need it.
	Forward func([]router.Call)
	// AwaitCapacity, if set, is called before documents are read. It waits while unsent replies take too much memory.
	AwaitCapacity func() error
	// HoldReply, if set, charges the reply to the client, while the memory of its query is still reserved.
	HoldReply func(*command.Reply)
	// OnIndex, if set, gets the named index once the user is known to have access, and again if the command starts
	// over. It may add options to Args.
	OnIndex func(*schema.Index) error
	// NoIndex is set by Execute if the named index does not exist.
	NoIndex bool
	// Denial is set by Execute if the user lacks a permission.
	Denial access.Decision
}

// execution is a call while it runs.
type execution struct {
	*Service
	*Call
	ctx    context.Context
	memory *queryMemory
	// cursor is set while its next batch is computed.
	cursor *cursor
}

type handler func(execution) (command.Reply, error)

var handlers = map[string]handler{
	"ft.create":      execution.create,
	"ft.alter":       onIndex(1, execution.alter),
	"ft.dropindex":   onIndex(1, execution.drop),
	"ft.drop":        onIndex(1, execution.drop),
	"ft.aliasadd":    onIndex(2, execution.setAlias),
	"ft.aliasupdate": onIndex(2, execution.setAlias),
	"ft.aliasdel":    onIndex(1, execution.deleteAlias),
	"ft.aliaslist":   onIndex(1, execution.listAliases),
	"ft._aliaslist":  execution.listAllAliases,
	"ft._list":       execution.list,
	"ft.info":        onIndex(1, execution.info),
	"ft.search":      onIndex(1, execution.query),
	"ft.aggregate":   onIndex(1, execution.query),
	"ft.hybrid":      onIndex(1, execution.hybrid),
	"ft.tagvals":     onIndex(1, execution.query),
	"ft.explain":     onIndex(1, execution.explain),
	"ft.explaincli":  onIndex(1, execution.explain),
	"ft.cursor|read": onIndex(2, execution.readCursor),
	"ft.cursor|del":  onIndex(2, execution.deleteCursor),
	"ft.cursor|gc":   execution.collectCursors,
	"ft.config|get":  execution.getConfig,
	"ft.config|set":  execution.setConfig,
}

// Commands returns the full names of the commands that Execute accepts.
func Commands() iter.Seq[string] { return maps.Keys(handlers) }

// ReadsDocuments reports whether a command's reply depends on the indexed keys.
func ReadsDocuments(spec *command.Spec) bool { return spec.Flags.Has(command.SpecReadsIndex) }

// maxAttempts bounds how often a command starts over because its index was altered or replaced meanwhile.
const maxAttempts = 8

// Execute checks the user's permissions and runs an FT.* command. Errors are returned as error replies. If the index is
// altered or replaced while the command runs, the command starts over, up to maxAttempts times in all.
func (s *Service) Execute(ctx context.Context, c *Call) command.Reply {
	if c.Denial = c.User.Check(c.Spec, c.Args); c.Denial.Reason != access.Allowed {
		return command.ErrorReply(c.Denial.Error(c.User))
	}
	// Each shard parses the arguments itself. The dialect and the version of the plan are written into them
	// here, so that all shards use the same ones.
	c.Args = search.WithPlanOption(s.withDialect(c))
	x := execution{Service: s, Call: c, ctx: ctx, memory: newQueryMemory(s.budget)}
	defer x.memory.Release()
	reply, err := handlers[c.Spec.FullName()](x)
	for attempt := 1; coded(err) == definitions.ErrChanged && attempt < maxAttempts; attempt++ {
		reply, err = handlers[c.Spec.FullName()](x)
	}
	reply = command.ReplyUnless(coded(err), reply)
	if c.HoldReply != nil {
		c.HoldReply(&reply)
	}
	return reply
}

// coded converts an error to the [*katakv.Error] that clients see. An error of another type becomes an internal error,
// and nil stays nil.
func coded(err error) *katakv.Error {
	refusal, ok := errors.AsType[*katakv.Error](err)
	if err != nil && !ok {
		return katakv.Errorf(katakv.CodeInternal, "%v", err)
	}
	return refusal
}

// onIndex adapts the handler of an FT.* command that works on an existing index. The returned handler looks up the
// index or alias named by argument nameAt, checks that the user may read the index's keys, and calls the Call's OnIndex
// hook and then handle.
func onIndex(nameAt int, handle func(execution, *schema.Index) (command.Reply, error)) handler {
	return func(x execution) (command.Reply, error) {
		ix, err := x.indexes.Lookup(x.ctx, x.Database, string(x.Args[nameAt]))
		if ix == nil {
			// A failed lookup does not prove that the index is missing.
			x.NoIndex = err == nil
			return command.Reply{}, cmp.Or(err, x.unknownIndex(x.Args[nameAt]))
		}
		if err := x.authorize(ix, command.NeedsRead); err != nil {
			return command.Reply{}, err
		}
		if x.OnIndex != nil {
			if err := x.OnIndex(ix); err != nil {
				return command.Reply{}, err
			}
		}
		return handle(x, ix)
	}
}

// unknownIndex returns the error for an index that does not exist. Redis Stack's text for it differs between commands,
// even in capitalization. Each is reproduced exactly, because client frameworks compare the texts.
func (x execution) unknownIndex(name []byte) *katakv.Error {
	switch x.Spec.Name {
	case "ft.dropindex", "ft.drop":
		return syntax.Invalidf("Unknown Index name")
	case "ft.info", "ft.alter", "ft.tagvals", "ft.aliasadd", "ft.aliasupdate":
		return syntax.Invalidf("Unknown index name")
	case "ft.aliaslist":
		return syntax.Invalidf("Index not found: %s", syntax.Printable(name))
	case "ft.aliasdel":
		return definitions.ErrNoAlias
	}
	return syntax.Invalidf("%s: no such index", syntax.Printable(name))
}

func (x execution) authorize(ix *schema.Index, needs command.Needs) *katakv.Error {
	x.Denial = x.User.CheckPrefixes(x.Spec, x.Args, ix.Prefixes, needs)
	return x.Denial.Error(x.User)
}
