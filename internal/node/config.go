package node

import (
	"cmp"
	"log/slog"
	"net"
	"runtime"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/scriptsource"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/ops/standby/link"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// Defaults.
const (
	// DefaultTickInterval is the unit of Raft time: with ten ticks an election timeout, a dead leader is
	// replaced within one to two seconds.
	DefaultTickInterval = 100 * time.Millisecond

	// DefaultSnapshotBytesPerSecond leaves most of a gigabit network, and of any disk, to clients.
	DefaultSnapshotBytesPerSecond = 64 << 20
)

// These sizes are for nodes in tests; the program always sets limits.
const defaultMemoryBytes, defaultScriptBytes, defaultReadBytes = 1 << 30, 256 << 20, 64 << 20

// Config builds a node. Zero values mean the defaults above, and those of the packages to which they are passed on.
type Config struct {
	// Dir is the data directory.
	Dir string
	// Cores is the number of cores; zero means [DefaultCores]. It may change with each start.
	Cores int
	// Listener accepts connections of other nodes. The node closes it.
	Listener net.Listener
	// Dial makes connections to other nodes; nil means without TLS.
	Dial transport.DialFunc
	// Guard authenticates the connections between nodes; nil accepts all.
	Guard transport.Guard
	// Advertised are the addresses under which others reach this node.
	Advertised placement.Addresses
	// Sentinel is the advertised address of the Sentinel port; empty: there is none.
	Sentinel string
	// Zone is the failure domain, empty when there is only one.
	Zone string
	// Join are peer addresses of members of a cluster. A node with an empty data directory asks them to add it. A
	// member asks them for the addresses of others that are not where the cluster map says.
	Join []string
	// Formation, if not nil, lets a node with an empty data directory form a cluster with Formation.Peers, or join the
	// one that they have. Join must list the same addresses.
	Formation *bootstrap.Options

	TickInterval           time.Duration
	RequestTimeout         time.Duration
	CacheBytes             int64
	MemTableBytes          int64
	WindowBytes            int
	SnapshotBytesPerSecond int
	// CapacityBytes is [placement.Disk.CapacityBytes].
	CapacityBytes int64

	// Account has the sizes of [Node.Memory].
	Account account.Limits
	// HeldBytes is [kv.CommandMemory.HeldBytes].
	HeldBytes int

	// MemoryBytes is the limit for the whole process, within which search indexes must stay.
	MemoryBytes int64
	// ScriptMemory is what one script may take.
	ScriptMemory command.ScriptMemory
	// ScriptCacheBytes limits the sources of scripts that are cached for EVALSHA.
	ScriptCacheBytes int
	// MachineBytes is the memory of the machine or container; 0: unknown.
	MachineBytes int64

	// ArchiveKeyFile has the keys that encrypt what this node writes to the cluster's archive; see [archive.ReadKeys].
	// Without it nothing is encrypted.
	ArchiveKeyFile string

	// LoadTime is nonzero only for a new node that does nothing but load Redis's files. It is the current time in Unix
	// milliseconds. As in a Redis that is loading, no key expires. The shards' clocks start when the directory is
	// opened again. The log is not synced: the caller syncs the directory after Stop, and discards it after a crash.
	LoadTime int64

	// Sync is the wanted mode; empty means [SyncAlways]. [Node.SyncStatus] has the one in force.
	Sync SyncMode
	// StandsAlone says that the node's settings provide for no peers, which [SyncEverySecond] requires.
	StandsAlone bool

	// Follow is how this node connects to the primary cluster, if its own cluster is a standby.
	Follow link.Access

	Logger *slog.Logger
	// Version is the version of the program, which administrators see.
	Version string
	// CertificateExpiry returns when the current TLS certificate expires, which other nodes learn; nil: there is none.
	CertificateExpiry func() time.Time

	// tuneLog and tuneEngine let tests put the node on a simulated disk.
	tuneLog    func(*raftlog.Options)
	tuneEngine func(*pebble.Options)
}

// DefaultCores returns how many cores (event loops) suit a number of CPUs: two for every five CPUs, rounded, since the
// cores take two fifths of a node's CPU time for writes. On two CPUs a second core costs a tenth, since each core then
// handles fewer events in a pass.
func DefaultCores(processors int) int { return max(1, (2*processors+2)/5) }

func (cfg *Config) setDefaults() {
	cfg.Cores = cmp.Or(cfg.Cores, DefaultCores(runtime.GOMAXPROCS(0)))
	cfg.TickInterval = cmp.Or(cfg.TickInterval, DefaultTickInterval)
	cfg.RequestTimeout = cmp.Or(cfg.RequestTimeout, katakv.DefaultRequestTimeout)
	cfg.MemoryBytes = cmp.Or(cfg.MemoryBytes, defaultMemoryBytes)
	cfg.ScriptMemory.HeldBytes = cmp.Or(cfg.ScriptMemory.HeldBytes, defaultScriptBytes)
	cfg.ScriptCacheBytes = cmp.Or(cfg.ScriptCacheBytes, scriptsource.DefaultMaxBytes)
	cfg.Account.Reads = cmp.Or(cfg.Account.Reads, defaultReadBytes)
	cfg.Account.Operations = cmp.Or(cfg.Account.Operations, defaultMemoryBytes)
	cfg.SnapshotBytesPerSecond = cmp.Or(cfg.SnapshotBytesPerSecond, DefaultSnapshotBytesPerSecond)
	cfg.Sync = cmp.Or(cfg.Sync, SyncAlways)
	if cfg.Dial == nil {
		cfg.Dial = transport.DialTCP
	}
	if cfg.Guard == nil {
		cfg.Guard = transport.Unguarded{}
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
}
