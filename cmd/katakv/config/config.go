package config

import (
	"cmp"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/redisconf"
	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/placement"
)

// Bounds and defaults.
const (
	// EarlierMemoryBytes is the default memory of a node that an earlier release has created. It keeps the node below
	// 1 GiB of resident memory with headroom for what the runtime, the kernel's buffers and short peaks take on top.
	EarlierMemoryBytes = 768 << 20

	// MinMemoryBytes is the least memory that holds the largest command, its copies and the fixed allocations. A
	// node with less is small: see [Memory].
	MinMemoryBytes = 384 << 20
	// MinSmallMemoryBytes is the least memory of a small node: enough for the program and for ordinary commands.
	MinSmallMemoryBytes = 96 << 20

	// MaxCores limits the cores of a node: there are hardly more shards on one.
	MaxCores = 64

	// minCopyBytesPerSecond is the rate below which a copied replica never catches up with new writes.
	minCopyBytesPerSecond = 1 << 20

	// minTickInterval is the interval below which a busy machine delays heartbeats beyond an election timeout of ten
	// ticks.
	minTickInterval = 5 * time.Millisecond
	maxTickInterval = 10 * time.Second

	minRequestTimeout = 100 * time.Millisecond
	maxRequestTimeout = 5 * time.Minute

	// maxShutdownDelay is more than any load balancer needs to notice a failed health check.
	maxShutdownDelay = 10 * time.Minute
)

// Addresses are the four ports of a node, as "host:port".
type Addresses struct{ Peer, Cluster, Plain, HTTP string }

// Config has all settings of `katakv serve`.
type Config struct {
	// Data is the data directory.
	Data string
	// Single makes the node a replacement for one Redis server: see applyMode and FormsAlone.
	Single bool
	// Sync says when a single node syncs its writes.
	Sync node.SyncMode
	// Redis is not a setting: it has the directives under `katakv redis-server`, and is otherwise nil. InRedisImage
	// says that the node runs in the container image that replaces Redis's.
	Redis        *redisconf.Config
	InRedisImage bool
	// DataOwner is not a setting: it says how `katakv redis-server` has found Data.
	DataOwner DataOwner
	// PasswordFile has the password of User. Password and User are not settings. Password is read from that file or
	// from PasswordVariable. User is read from UserVariable unless Single is set; empty: the default user.
	PasswordFile, Password, User string
	// Listen are the addresses at which the node accepts connections. Port 0 lets the kernel choose. Listen.Plain may
	// also name a Unix socket; see PlainEndpoints. With Redis, an empty address leaves a port closed.
	Listen Addresses
	// Advertise are the addresses at which others reach the node; an empty one means the same as in Listen.
	Advertise Addresses
	// Sentinel configures the optional Sentinel port.
	Sentinel Sentinel
	// Zone is the failure domain, such as a rack; empty when there is only one.
	Zone string
	// Join has the peer addresses of members of a cluster, separated by commas. A node with an empty data directory
	// joins that cluster. See JoinPeers.
	Join string
	// Formation lets nodes form a cluster by themselves. It excludes Join.
	Formation Formation
	// Cores is the number of single-threaded cores; 0: as many as suit the machine.
	Cores int
	// MemoryBytes is the resident memory that the node aims to stay below; 0 until FitMemory has chosen the default.
	MemoryBytes int64
	// SpareBytes is not a setting: it is the amount by which FitMemory has lowered the default of MemoryBytes because
	// of a small maxmemory. Search indexes and large commands may still use it.
	SpareBytes int64
	// MachineBytes is not a setting: FitMemory sets it to the machine's memory, or the container's limit if that is
	// less.
	MachineBytes int64
	// CopyBytesPerSecond limits what the node sends when replicas are copied.
	CopyBytesPerSecond int64
	// CapacityBytes is the size by which the node gets its share of the data; zero: the space on its disk.
	CapacityBytes int64
	// InsecureListen allows to listen beyond loopback without TLS, and to serve clients of other machines while no
	// password is set.
	InsecureListen bool
	// TLS has the files with the node's certificate, its key and the CA certificates. All are empty without TLS.
	TLS tlsconfig.Files
	// TLSMode says whether connections without TLS are accepted and made.
	TLSMode tlsconfig.Mode
	// TLSAuthClients requires clients to present a certificate signed by the CA (mutual TLS).
	TLSAuthClients bool
	// SecretFile has the cluster secret, which protects the peer port in place of the certificate. Secret is not a
	// setting: it is derived from that file or from SecretVariable, and is nil without either.
	SecretFile string
	Secret     *tlsconfig.Secret
	// SecretMode says whether the node also communicates with nodes that have no cluster secret.
	SecretMode tlsconfig.Mode
	// ResetPasswordFile has a new password for the default user; empty: the password stays.
	ResetPasswordFile string
	// WatchPasswordFile is a file whose changes change the default user's password; "none" stands for no password.
	WatchPasswordFile string
	// ArchiveKeyFile has the keys that encrypt the cluster's archive; empty: it is not encrypted.
	ArchiveKeyFile string
	// FollowPasswordFile and FollowCA have the password and the CA certificates with which a standby connects to its
	// primary cluster. Empty: no password, and the system's CA certificates.
	FollowPasswordFile, FollowCA string
	// TickInterval is the unit of Raft time: an election takes ten to twenty ticks.
	TickInterval time.Duration
	// RequestTimeout is how long a request waits for a leader or a quorum.
	RequestTimeout time.Duration
	// ShutdownDelay is how long a stopping node keeps serving after /readyz has begun to fail.
	ShutdownDelay time.Duration
	// ShutdownQuorumWait is how much longer it keeps serving while a quorum depends on it.
	ShutdownQuorumWait time.Duration
	// StatefulSet is the name of the Kubernetes StatefulSet that runs the node; empty: the API server is not used.
	StatefulSet string
	// LogLevel is the least severe level that is logged.
	LogLevel slog.Level
	// LogFormat is "text" or "json".
	LogFormat string
}

// Default returns the default settings. Data has no default.
func Default() Config {
	return Config{
		Listen: Addresses{
			Peer: "127.0.0.1:7100", Cluster: "127.0.0.1:7200", Plain: "127.0.0.1:7300", HTTP: "127.0.0.1:7400",
		},
		Sentinel:           Sentinel{MasterName: DefaultMasterName, Watchdog: defaultWatchdog},
		Sync:               node.SyncAlways,
		TickInterval:       node.DefaultTickInterval,
		CopyBytesPerSecond: node.DefaultSnapshotBytesPerSecond,
		RequestTimeout:     katakv.DefaultRequestTimeout,
		LogLevel:           slog.LevelInfo,
		LogFormat:          "text",
	}
}

// Validate returns all errors of the configuration, one a line, or nil.
func (c *Config) Validate() error { return errors.Join(c.findings()...) }

// findings validates the node's settings. It returns all errors rather than the first, so that the operator can correct
// them at once. An error about one setting is a settingError, to which [Values.Load] adds the source of the value.
func (c *Config) findings() []error {
	var errs []error
	finding := func(name, format string, args ...any) { errs = append(errs, invalid(name, format, args...)) }
	if c.Data == "" {
		errs = append(errs, errors.New("no data directory given: pass --data DIR, or --single to run one node"))
	}
	if len(c.Zone) > placement.MaxZoneBytes {
		finding("zone", "%d bytes exceed the limit of %d", len(c.Zone), placement.MaxZoneBytes)
	}
	if c.Cores < 0 || c.Cores > MaxCores {
		finding("cores", "%d is not between 1 and %d", c.Cores, MaxCores)
	}
	if c.MemoryBytes != 0 && c.MemoryBytes < MinSmallMemoryBytes {
		finding("memory", "%s is too little: give the node at least %s",
			bytesize.Format(c.MemoryBytes), bytesize.Format(MinSmallMemoryBytes))
	}
	if c.CopyBytesPerSecond < minCopyBytesPerSecond {
		finding("copy-rate", "%s per second is too low: use at least %s",
			bytesize.Format(c.CopyBytesPerSecond), bytesize.Format(minCopyBytesPerSecond))
	}
	if c.TickInterval < minTickInterval || c.TickInterval > maxTickInterval {
		finding("tick-interval", "%v is not between %v and %v", c.TickInterval, minTickInterval, maxTickInterval)
	}
	if c.RequestTimeout < minRequestTimeout || c.RequestTimeout > maxRequestTimeout {
		finding("request-timeout", "%v is not between %v and %v",
			c.RequestTimeout, minRequestTimeout, maxRequestTimeout)
	}
	if c.ShutdownDelay < 0 || c.ShutdownDelay > maxShutdownDelay {
		finding("shutdown-delay", "%v is not between 0s and %v", c.ShutdownDelay, maxShutdownDelay)
	}
	if c.ShutdownQuorumWait < 0 {
		finding("shutdown-quorum-wait", "%v is negative: use 0s to stop without waiting", c.ShutdownQuorumWait)
	}
	if c.LogFormat != "text" && c.LogFormat != "json" {
		finding("log-format", "%q is neither text nor json", c.LogFormat)
	}
	if given, missing := c.tlsFiles(); len(given) > 0 && len(missing) > 0 {
		finding(given[0], "TLS also requires %s", strings.Join(missing, " and "))
	}
	if c.TLSAuthClients && !c.Secured() {
		finding("tls-auth-clients", "mutual TLS requires TLS: add --tls-cert, --tls-key and --tls-ca")
	}
	if c.Join != "" && c.Formation.Peers != "" {
		finding("join", "it cannot be combined with --peers, which also joins an existing cluster")
	}
	errs = append(errs, c.Formation.findings(c.peerAddress(), c.FormsAlone())...)
	errs = append(errs, c.Sentinel.findings()...)
	return append(errs, c.validateAddresses()...)
}

// tlsFiles returns the names of the TLS file settings that have a value, and of those that have none. TLS needs all
// three files, so validation rejects a mixture.
func (c *Config) tlsFiles() (given, missing []string) {
	for _, file := range []struct{ name, path string }{
		{"tls-cert", c.TLS.Cert}, {"tls-key", c.TLS.Key}, {"tls-ca", c.TLS.CA},
	} {
		if file.path == "" {
			missing = append(missing, file.name)
		} else {
			given = append(given, file.name)
		}
	}
	return given, missing
}

// Secured reports whether the node speaks TLS.
func (c *Config) Secured() bool { return c.TLS != tlsconfig.Files{} }

// Protected reports whether clients of other machines are refused while the default user needs no password.
// A node with an initial password always refuses them, so it is not open before the cluster has formed.
func (c *Config) Protected() bool {
	return c.Formation.PasswordFile != "" || c.DefaultPassword() != "" || !c.InsecureListen && !c.TLSAuthClients
}

// JoinPeers returns the addresses in Join or in Formation.Peers.
func (c *Config) JoinPeers() []string {
	list := cmp.Or(c.Join, c.Formation.Peers)
	if list == "" {
		return nil
	}
	return strings.Split(list, ",")
}
