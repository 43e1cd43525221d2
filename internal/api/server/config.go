package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/ft"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/api/server/parameters"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/api/watching"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/refusals"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/spool"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/store/kv"
)

// Limits and times of a connection.
const (
	// DefaultMaxConnections leaves enough descriptors for the node's own files below the usual limit of 20,000 open
	// files. With a lower limit fewer clients are accepted; see connectionsFor.
	DefaultMaxConnections = 12_000

	// ownFiles is how many files a node needs for itself at least: 64 tables and ten other files of the state engine,
	// the log, ports, two times three connections to each of two or three other nodes, and some of the HTTP port. With
	// a higher limit it opens more tables and HTTP connections: ownFilesShare of the limit is reserved for them.
	ownFiles      = 128
	ownFilesShare = 0.4

	// reservedBytes is what each connection reserves: for its state, the stack of its goroutine and its first buffer.
	reservedBytes = 16 << 10

	// DefaultStopGrace is how long Stop waits for running batches: a little less than the timeout of a request.
	DefaultStopGrace = 4 * time.Second

	// stuckAfter is how much longer Stop waits for connections that were closed after DefaultStopGrace. Only the state
	// engine can still block them.
	stuckAfter = 2 * time.Second

	// DefaultWriteTimeout is how long a client may take to accept the next 256 KiB: far longer than any
	// network that works, short enough that dead clients do not pile up.
	DefaultWriteTimeout = 30 * time.Second

	// maxBatchCommands bounds a batch: beyond a thousand commands packing gains nothing, and the commands after them
	// would only wait longer for the first reply.
	maxBatchCommands = 1024

	// maxBatchBytes bounds the arguments of a batch, so that its log entry does not crowd out others. A batch holds at
	// least one command, whatever its size.
	maxBatchBytes = 1 << 20

	// readBytes is the minimum buffer for a read; the parser may choose a larger one.
	readBytes = 1 << 10

	// idleBufferBytes is the buffer that an idle connection keeps: the parser's first one. Ten thousand idle
	// connections then take 40 MiB.
	idleBufferBytes = 4 << 10

	// freeCommandBytes is what a connection may hold of an incomplete command and an open transaction without a
	// reservation: what one read into the first buffer can leave. freeBatchBytes is the same for a parsed batch, as
	// [account.FreeBytes] is for replies.
	freeCommandBytes, freeBatchBytes = 2 * idleBufferBytes, 2 << 10

	// briefInputBytes is the most input with which an [account.Turn] counts as brief: a few short commands.
	briefInputBytes = 256
	// largeInputBytes is from how much reserved input a connection needs no such turn: about the size of one.
	largeInputBytes = 32 << 10

	// DefaultIdleAfter is how long a connection is silent before its larger buffer is released.
	DefaultIdleAfter = 2 * time.Second

	// stalledAfter is how long a client may be silent in the middle of a command that takes from the input budget.
	stalledAfter = 30 * time.Second
	// contendedStall replaces stalledAfter while others wait for that budget. It is below DefaultInputWait, so that the
	// stalled client is closed instead of them.
	contendedStall = 3 * time.Second

	// DefaultInputWait is how long the queue for the input budget may stand still before its connections are closed.
	// The largest command takes less, also on a slow disk.
	DefaultInputWait = 30 * time.Second

	// batchPatience is how long the queue for the input budget may stand still before a pipeline runs in short batches.
	batchPatience = time.Second

	// DefaultBacklogWait is how long a client may read no reply while its backlog cannot grow.
	DefaultBacklogWait = 5 * time.Second

	// lingerTimeout and lingerBytes bound how long a closing connection continues to read. Without that the kernel
	// answers unread input with a reset, and the client may lose the last reply.
	lingerTimeout = time.Second
	lingerBytes   = 1 << 20

	// acceptRetry is the pause after a failed accept. Most often the process has too many open files.
	acceptRetry = 100 * time.Millisecond
)

// RedisVersion is the version that HELLO and INFO report: clients may expect the behaviour of this Redis version.
const RedisVersion = "8.8.0"

// Config configures a [Server]. Listener, Backend and Logger are required.
type Config struct {
	// Listener is closed by Stop.
	Listener net.Listener
	// Mode is router.Redirect for the cluster port and router.Forward for the plain port.
	Mode    router.Mode
	Backend Backend
	// Watches has the node's watches, for KATA OBSERVE; nil: that is refused.
	Watches *watching.Hub
	// Pins makes listings of several shards see one snapshot; nil: each shard has its own.
	Pins   *pinning.Service
	Logger *slog.Logger
	// Version is KataKV's own.
	Version string
	// TLS returns how MIGRATE speaks TLS to other servers; nil: it does not.
	TLS func() *tls.Config
	// Protected refuses clients on other machines while the default user may do everything without a password.
	Protected bool
	// Announce returns the value of discovery.Header for the response to HTTP requests; nil: there is no such header.
	Announce func() string
	// DropIndexes, unless nil, is called after a flush of one database, or of all. id may be nil.
	DropIndexes func(ctx context.Context, database uint8, all bool, id *command.Idempotent) *katakv.Error
	// KillScripts executes SCRIPT KILL and FUNCTION KILL; nil: they find nothing.
	KillScripts func(ctx context.Context, functions bool) *katakv.Error
	// FlushPeerScripts, unless nil, empties the script caches of the other nodes after SCRIPT FLUSH.
	FlushPeerScripts func(context.Context)
	// FindPeerScript is [fanout.Port.FindPeerScript].
	FindPeerScript func(ctx context.Context, hash []byte) []byte
	// SlotsLostFor returns the slots whose leadership the node has lost within a duration; nil: it never loses any.
	SlotsLostFor func(time.Duration) []slot.Range
	// AwaitSync returns when all acknowledged writes are on disk, and SyncMode the value of appendfsync; nil: each
	// write is synced before it is acknowledged.
	AwaitSync func(context.Context) error
	SyncMode  func() string
	// Confirm is [router.Provisional.Confirm]. If it is nil, only the writes of one batch share a sync.
	Confirm func(context.Context, *router.Provisional, kv.KeyFilter) *katakv.Error
	// LogLevel is changed by CONFIG SET loglevel. The ports of a node share it.
	LogLevel *slog.LevelVar
	// Activity is the hub that the ports of a node share; nil: the port has its own, without other nodes.
	Activity *activity.Hub
	// Clients is shared by the ports of a node, and must use Activity; nil: the port has its own.
	Clients *Clients
	// Memory is the node's account; nil: the port has its own.
	Memory *account.Account
	// Pushes bounds the undelivered messages of all ports of a node; nil: the port has its own budget.
	Pushes *pubsub.Budget
	// Refusals gets the refusals at limits; it may be nil.
	Refusals *refusals.Recorder
	// Search executes the FT.* commands for all ports of a node; nil: they are refused.
	Search *ft.Service
	// Spool takes large replies for all ports of a node; nil: they stay in memory.
	Spool *spool.Spool
	// Directives is nil unless the node runs as `katakv redis-server`.
	Directives *Directives
	// Snapshot returns a temporary RDB file with all data, for SYNC; nil: that is refused.
	Snapshot func(context.Context) (io.ReadSeekCloser, error)
	// Reclaim, unless nil, closes idle connections of other ports while Open exceeds MaxOpen.
	Reclaim func()
	// ServeHTTP serves a connection after KATA HTTP, until it is closed; nil: that is refused.
	ServeHTTP func(net.Conn)

	// The following have defaults, used when they are zero.
	MaxConnections int
	// Open counts open connections. Servers that share the limit on open files of one process share one counter, and
	// MaxConnections then bounds their sum.
	Open *atomic.Int64
	// MaxOpen is shared like Open. It starts as MaxConnections, and CONFIG SET maxclients changes it.
	MaxOpen         *atomic.Int64
	MaxCommandBytes int // Of a command or transaction; at most, and by default, katakv.MaxCommandBytes.
	InputWait       time.Duration
	BacklogWait     time.Duration
	MaxListedBytes  int // Of the reply to KEYS; at most, and by default, keyspace.MaxListedBytes.
	IdleAfter       time.Duration
	WriteTimeout    time.Duration
	StopGrace       time.Duration
	// Limits apply unless the cluster map has another limit for values.
	Limits command.Limits
	// Now reads the wall clock, and Monotonic the clock for CLIENT PAUSE and [fanout.Coverage].
	Now       func() time.Time
	Monotonic func() time.Duration

	// ResidentBytes returns the resident memory of the process; nil: not known.
	ResidentBytes func() int64
	// LimitedBytes is [monitoring.InfoConfig.LimitedBytes].
	LimitedBytes func() (bytes int64, counted bool)
}

// connectionsFor returns how many clients a process accepts that may open this many files. If the limit is too low even
// for the node itself, a few are accepted, so that an operator can look at it.
func connectionsFor(files int) int {
	return min(mostConnections(files), DefaultMaxConnections)
}

func mostConnections(files int) int {
	const few = 16
	return max(files-max(ownFiles, int(ownFilesShare*float64(files))), few)
}

// MostConnections returns the highest MaxConnections that the process's limit on open files allows.
func MostConnections() int { return mostConnections(disk.MaxOpenFiles()) }

// withDefaults replaces zero values by defaults.
func (c Config) withDefaults() Config {
	invariant.Check(c.Listener != nil && c.Backend != nil && c.Logger != nil, "server: config is incomplete")
	if c.Open == nil {
		c.Open = new(atomic.Int64)
	}
	c.LogLevel = cmp.Or(c.LogLevel, new(slog.LevelVar))
	c.MaxOpen = cmp.Or(c.MaxOpen, new(atomic.Int64))
	c.MaxOpen.Store(int64(cmp.Or(c.MaxConnections, connectionsFor(disk.MaxOpenFiles()))))
	c.MaxCommandBytes = cmp.Or(c.MaxCommandBytes, katakv.MaxCommandBytes)
	c.MaxListedBytes = cmp.Or(c.MaxListedBytes, keyspace.MaxListedBytes)
	c.InputWait = cmp.Or(c.InputWait, DefaultInputWait)
	c.BacklogWait = cmp.Or(c.BacklogWait, DefaultBacklogWait)
	c.IdleAfter = cmp.Or(c.IdleAfter, DefaultIdleAfter)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, DefaultWriteTimeout)
	c.StopGrace = cmp.Or(c.StopGrace, DefaultStopGrace)
	if c.Limits == (command.Limits{}) {
		c.Limits = command.DefaultLimits()
	}
	if c.Now == nil {
		c.Now = clock.Wall
	}
	if c.Monotonic == nil {
		c.Monotonic = clock.Monotonic
	}
	if c.Activity == nil {
		c.Activity = activity.New(activity.Config{Shards: c.Backend})
	}
	if c.Memory == nil {
		c.Memory = account.New(account.Limits{})
	}
	if c.Pushes == nil {
		c.Pushes = pubsub.NewBudget(pubsub.DefaultBudgetBytes, c.Memory, c.Logger)
	}
	if c.Clients == nil {
		c.Clients = NewClients(c.Activity, &dispatch.Pauses{Now: c.Monotonic})
	}
	return c
}

// Backend is the node as the server uses it. All methods may be called from any goroutine.
type Backend interface {
	monitoring.Backend
	parameters.Backend
	pubsub.Backend

	// Run executes the calls and fills their replies; errors are replies too. It blocks until every call has one. When
	// ctx ends it returns early, with replies that tell the outcome. Calls on the same shard run in order. Run uses the
	// operations and the session until it returns, and copies what it keeps. The replies belong to the caller.
	Run(ctx context.Context, batch router.Batch)

	// StartBatch is Run without blocking. It calls done once the calls have their replies: at once, or later on any
	// goroutine, which done must not block. If execute is not nil, the batch has not begun: the caller must call it,
	// where it may block. done may also come before execute returns.
	// The batch belongs to the backend until done.
	//
	// A batch without writes is either answered on the caller's goroutine before StartBatch returns, or left to
	// execute. In the first case it has run no script, and the backend keeps none of its arguments.
	StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func())

	// IsReadOnlyScript reports whether op is a script or function that declares no-writes.
	IsReadOnlyScript(ctx context.Context, op command.Operation) bool
	// Conflicts returns the keys for which this node's transactions over several slots have competed most.
	Conflicts() []coordinator.Conflict
}
