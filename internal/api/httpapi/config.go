package httpapi

import (
	"cmp"
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/ft"
	"github.com/katakv/katakv/internal/api/watching"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/store/command"
)

// Limits and times of requests.
const (
	// DefaultMemoryWait is how long a queue for memory may stand still before its requests are refused.
	DefaultMemoryWait = 5 * time.Second

	// DefaultStall is how long a client may take to send the next chunkBytes of a body, or to accept writeChunkBytes:
	// far longer than in any working network, but short enough that connections of dead clients do not accumulate.
	DefaultStall = 30 * time.Second

	// DefaultStopGrace is how long Stop waits for running requests: a little less than the timeout of a request.
	DefaultStopGrace = 4 * time.Second

	// chunkBytes is the size of a body's first buffer.
	chunkBytes = 64 << 10

	// writeChunkBytes is how much is written under one deadline. So a slow client can still receive a large value.
	writeChunkBytes = 256 << 10

	// lineBufferBytes is the buffer for the lines of a long response, and minLineBufferBytes that for a short one.
	lineBufferBytes, minLineBufferBytes = 32 << 10, 1 << 10

	// retryAfter is the Retry-After header, in seconds, of errors that will pass by themselves. One second is the
	// smallest possible value; most of these errors are over by then.
	retryAfter = "1"
)

// Backend is the node as the API uses it. All methods may be called from any goroutine.
type Backend interface {
	// Run runs the batch's calls, with its consistency and session, and fills their replies; errors are replies too. It
	// blocks until every call has one. Cancelling ctx ends it early only before anything was executed. The slices of
	// operations must not change afterwards either. The slices of replies belong to the caller.
	Run(ctx context.Context, batch router.Batch)

	// Topology returns the node's present view of the cluster. It is never nil.
	Topology() *router.Topology
}

// Searcher is an [ft.Service].
type Searcher interface {
	Execute(context.Context, *ft.Call) command.Reply
}

// Config configures an [API]. Backend is required. The other fields have defaults, which replace zero.
type Config struct {
	Backend Backend
	// Memory is the node's account; nil: the port has its own.
	Memory *account.Account
	// MaxCommandBytes is the largest write that the node's memory allows.
	MaxCommandBytes int
	MemoryWait      time.Duration
	Stall           time.Duration
	StopGrace       time.Duration
	// Activity is the hub that the ports of a node share; nil: the port has its own, without other nodes.
	Activity *activity.Hub
	// Pauses is shared by the ports of a node; nil: the port is never paused.
	Pauses *dispatch.Pauses
	// FollowAge returns a standby's replication lag, which is negative during the initial copy. follows is false if the
	// cluster is not a standby. FollowAge may be nil.
	FollowAge func() (age time.Duration, follows bool)
	// DrainedCut returns a cut with all acknowledged writes and no open transaction, or a *katakv.Error. Without it,
	// atomic feeds are refused.
	DrainedCut func(context.Context) (consistentcut.Cut, error)
	// Pins makes a listing of several shards see one snapshot; nil: each page has its own.
	Pins *pinning.Service
	// Watches has the node's watches. Without it, they are refused.
	Watches *watching.Hub
	// Search executes the FT.* commands. Without it, the search routes are refused.
	Search Searcher
}

// withDefaults replaces zero values by defaults. It panics without a backend.
func (c Config) withDefaults() Config {
	c.MaxCommandBytes = cmp.Or(c.MaxCommandBytes, katakv.MaxCommandBytes)
	c.MemoryWait = cmp.Or(c.MemoryWait, DefaultMemoryWait)
	c.Stall = cmp.Or(c.Stall, DefaultStall)
	c.StopGrace = cmp.Or(c.StopGrace, DefaultStopGrace)
	invariant.Check(c.Backend != nil, "httpapi: config is incomplete")
	if c.Memory == nil {
		c.Memory = account.New(account.Limits{})
	}
	if c.Pauses == nil {
		c.Pauses = dispatch.NewPauses()
	}
	if c.Activity == nil {
		c.Activity = activity.New(activity.Config{Shards: c.Backend})
	}
	return c
}
