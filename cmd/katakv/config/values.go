package config

import (
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/node"
)

// setting describes one setting: its name everywhere, and how it is read and written.
type setting struct {
	name, kind, usage string
	get               func(*Config) string
	set               func(*Config, string) error
}

// auto is the text of a setting that leaves the choice to the node.
const auto = "auto"

// settings is the one table of all settings, in the order of the help.
var settings = []setting{
	text("data", "DIR", "data directory; created if missing",
		func(c *Config) *string { return &c.Data }),
	boolean("single", "run in place of one Redis server: serve port 6379, and form a one-node cluster unless joining",
		func(c *Config) *bool { return &c.Single }),
	{
		"sync", "MODE",
		"always: sync each write to disk; everysec: a single node syncs once a second, and a power failure loses the " +
			"latest writes",
		func(c *Config) string { return string(c.Sync) },
		func(c *Config, s string) error {
			if c.Sync = node.SyncMode(s); c.Sync != node.SyncAlways && c.Sync != node.SyncEverySecond {
				return fmt.Errorf("%q is neither always nor everysec", s)
			}
			return nil
		},
	},
	text("password-file", "FILE",
		"password of the default user, with which the node also joins; overrides KATAKV_PASSWORD",
		func(c *Config) *string { return &c.PasswordFile }),
	text("peer-listen", "HOST:PORT", "address for other nodes", func(c *Config) *string { return &c.Listen.Peer }),
	text("cluster-listen", "HOST:PORT", "address for Redis Cluster clients",
		func(c *Config) *string { return &c.Listen.Cluster }),
	text("plain-listen", "HOST:PORT",
		"address for standalone Redis clients, which serves every key; unix://PATH, alone or after a comma, adds a "+
			"Unix socket",
		func(c *Config) *string { return &c.Listen.Plain }),
	text("http-listen", "HOST:PORT", "address for the HTTP API, console, metrics and health checks",
		func(c *Config) *string { return &c.Listen.HTTP }),
	text("advertise-peer", "HOST:PORT", "how other nodes reach peer-listen, when that differs",
		func(c *Config) *string { return &c.Advertise.Peer }),
	text("advertise-cluster", "HOST:PORT", "how clients reach cluster-listen, when that differs",
		func(c *Config) *string { return &c.Advertise.Cluster }),
	text("advertise-plain", "HOST:PORT", "how clients reach plain-listen, when that differs",
		func(c *Config) *string { return &c.Advertise.Plain }),
	text("advertise-http", "HOST:PORT", "how clients reach http-listen, when that differs",
		func(c *Config) *string { return &c.Advertise.HTTP }),
	text("sentinel-listen", "HOST:PORT", "address for Redis Sentinel clients; disabled unless set",
		func(c *Config) *string { return &c.Sentinel.Listen }),
	text("advertise-sentinel", "HOST:PORT", "how clients reach sentinel-listen, when that differs",
		func(c *Config) *string { return &c.Sentinel.Advertise }),
	text("sentinel-master-name", "NAME", "name under which Sentinel clients ask for the master, the same on all nodes",
		func(c *Config) *string { return &c.Sentinel.MasterName }),
	boolean("sentinel-auth", "require clients of the Sentinel port to authenticate as a user of the cluster",
		func(c *Config) *bool { return &c.Sentinel.Auth }),
	duration("sentinel-watchdog",
		"a Sentinel master that hangs this long is killed, so its clients reconnect; 0s: never",
		func(c *Config) *time.Duration { return &c.Sentinel.Watchdog }),
	text("zone", "NAME", "failure domain, such as a rack: replicas of a shard are spread over zones",
		func(c *Config) *string { return &c.Zone }),
	list("join", "HOST:PORT,...", "peer addresses of cluster members, to join them or find their new addresses",
		func(c *Config) *string { return &c.Join }),
	list("peers", "HOST:PORT,...", "advertised peer addresses of all nodes, in the same order on each: empty nodes "+
		"form a cluster, or join the existing one",
		func(c *Config) *string { return &c.Formation.Peers }),
	text("initial-password-file", "FILE", "password of the default user in a cluster formed from peers",
		func(c *Config) *string { return &c.Formation.PasswordFile }),
	list("initial-settings", "NAME=VALUE,...", "creation settings, with peers or single, such as shards=24",
		func(c *Config) *string { return &c.Formation.Settings }),
	{
		"cores", "N",
		"write threads, each for a subset of the shards; auto: two per five CPUs",
		func(c *Config) string {
			if c.Cores == 0 {
				return auto
			}
			return strconv.Itoa(c.Cores)
		},
		func(c *Config, s string) (err error) {
			if c.Cores = 0; s == auto {
				return nil
			}
			if c.Cores, err = strconv.Atoi(s); err != nil {
				return fmt.Errorf("%q is not an integer", s)
			}
			return nil
		},
	},
	automaticSize("memory",
		"resident memory target; auto: half of the machine's, at most 3/4 of a container's, or by maxmemory",
		func(c *Config) *int64 { return &c.MemoryBytes }),
	automaticSize("capacity", "size by which the node gets its share of the data; auto: the space on its disk",
		func(c *Config) *int64 { return &c.CapacityBytes }),
	{
		"copy-rate", "SIZE", "bandwidth limit for sending replicas, in bytes per second",
		func(c *Config) string { return bytesize.Format(c.CopyBytesPerSecond) },
		func(c *Config, s string) (err error) { c.CopyBytesPerSecond, err = bytesize.Parse(s); return err },
	},
	boolean("insecure-listen", "allow remote connections without TLS or a password; only for trusted networks",
		func(c *Config) *bool { return &c.InsecureListen }),
	text(SecretFileSetting, "FILE",
		"shared secret that authenticates and encrypts the peer port; overrides KATAKV_CLUSTER_SECRET",
		func(c *Config) *string { return &c.SecretFile }),
	{
		"cluster-secret-mode", "MODE",
		"require: only nodes with the secret; prefer: also nodes without one, while a cluster adopts it",
		func(c *Config) string { return c.SecretMode.String() },
		func(c *Config, s string) error { return c.SecretMode.UnmarshalText([]byte(s)) },
	},
	text("tls-cert", "FILE", "PEM certificate for all ports; reloaded when it changes",
		func(c *Config) *string { return &c.TLS.Cert }),
	text("tls-key", "FILE", "private key of tls-cert", func(c *Config) *string { return &c.TLS.Key }),
	text("tls-ca", "FILE", "CA certificates that verify other nodes",
		func(c *Config) *string { return &c.TLS.CA }),
	{
		"tls-mode", "MODE",
		"require: TLS only; prefer: also plaintext, while a cluster migrates to TLS",
		func(c *Config) string { return c.TLSMode.String() },
		func(c *Config, s string) error { return c.TLSMode.UnmarshalText([]byte(s)) },
	},
	boolean("tls-auth-clients", "require a client certificate signed by the CA (mutual TLS)",
		func(c *Config) *bool { return &c.TLSAuthClients }),
	text("reset-password-file", "FILE", "reset the default user to this password and all permissions",
		func(c *Config) *string { return &c.ResetPasswordFile }),
	text("watch-password-file", "FILE", "a change of this file changes the default user's password; none: no password",
		func(c *Config) *string { return &c.WatchPasswordFile }),
	text("archive-key-file", "FILE", "archive encryption keys, the same on all nodes: 64 hex digits per line",
		func(c *Config) *string { return &c.ArchiveKeyFile }),
	text("follow-password-file", "FILE", "password of the primary cluster, on all nodes of a standby",
		func(c *Config) *string { return &c.FollowPasswordFile }),
	text("follow-ca", "FILE", "CA certificates of the primary cluster (default: the system's)",
		func(c *Config) *string { return &c.FollowCA }),
	duration("tick-interval", "Raft tick; the election timeout is 10 to 20 ticks",
		func(c *Config) *time.Duration { return &c.TickInterval }),
	duration("request-timeout", "how long a request waits for a leader or a quorum",
		func(c *Config) *time.Duration { return &c.RequestTimeout }),
	duration("shutdown-delay", "how long the node keeps serving after SIGTERM while clients move to other nodes",
		func(c *Config) *time.Duration { return &c.ShutdownDelay }),
	duration("shutdown-quorum-wait", "how long the node postpones a shutdown that would cost a shard its quorum",
		func(c *Config) *time.Duration { return &c.ShutdownQuorumWait }),
	text("statefulset", "NAME", "the node's Kubernetes StatefulSet, whose removal ends shutdown-quorum-wait",
		func(c *Config) *string { return &c.StatefulSet }),
	{
		"log-level", "LEVEL", "minimum log level: debug, info, warn or error",
		func(c *Config) string { return strings.ToLower(c.LogLevel.String()) },
		func(c *Config, s string) error {
			var level slog.Level
			if err := level.UnmarshalText([]byte(s)); err != nil {
				return fmt.Errorf("%q is not a log level: use debug, info, warn or error", s)
			}
			c.LogLevel = level
			return nil
		},
	},
	text("log-format", "FORMAT", "log format: text or json", func(c *Config) *string { return &c.LogFormat }),
}

func text(name, kind, usage string, field func(*Config) *string) setting {
	return setting{
		name, kind, usage,
		func(c *Config) string { return *field(c) },
		func(c *Config, s string) error { *field(c) = s; return nil },
	}
}

// boolean returns a true-or-false setting, with the functions that format and parse its value. field selects where a
// Config stores it.
func boolean(name, usage string, field func(*Config) *bool) setting {
	return setting{
		name, "bool", usage,
		func(c *Config) string { return strconv.FormatBool(*field(c)) },
		func(c *Config, s string) (err error) {
			if *field(c), err = strconv.ParseBool(s); err != nil {
				return fmt.Errorf("%q is neither true nor false", s)
			}
			return nil
		},
	}
}

// automaticSize returns a setting such as 4GiB, which is stored as zero if it is auto.
func automaticSize(name, usage string, field func(*Config) *int64) setting {
	return setting{
		name, "SIZE", usage,
		func(c *Config) string {
			if *field(c) == 0 {
				return auto
			}
			return bytesize.Format(*field(c))
		},
		func(c *Config, s string) (err error) {
			if s == auto {
				s = "0"
			}
			*field(c), err = bytesize.Parse(s)
			return err
		},
	}
}

// duration returns a setting such as 500ms, with the functions that format and parse its value. field selects where a
// Config stores it.
func duration(name, usage string, field func(*Config) *time.Duration) setting {
	return setting{
		name, "DURATION", usage,
		func(c *Config) string { return field(c).String() },
		func(c *Config, s string) error {
			d, err := time.ParseDuration(s)
			if err != nil {
				return fmt.Errorf("%q is not a duration: write it like 500ms or 5s", s)
			}
			*field(c) = d
			return nil
		},
	}
}

// Value is one setting while its sources are read. It implements pflag.Value: a flag calls Set.
type Value struct {
	setting *setting
	values  *Values
	flagged bool // its value is from a flag
}

// Name returns the setting's name, such as "peer-listen".
func (v *Value) Name() string { return v.setting.name }

// Usage returns one line of help.
func (v *Value) Usage() string { return v.setting.usage + " [$" + EnvName(v.setting.name) + "]" }

// String returns the current value.
func (v *Value) String() string {
	if v == nil || v.setting == nil {
		return ""
	}
	return v.setting.get(&v.values.config)
}

// Set sets the value from a flag.
func (v *Value) Set(s string) error {
	if err := v.setting.set(&v.values.config, s); err != nil {
		return err
	}
	v.flagged = true
	return nil
}

// Type returns the kind of the value, for help.
func (v *Value) Type() string { return v.setting.kind }

// IsBoolFlag reports whether the flag without a value means true.
func (v *Value) IsBoolFlag() bool { return v.setting.kind == "bool" }

// EnvName returns the environment variable of a setting: KATAKV_PEER_LISTEN for peer-listen.
func EnvName(name string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

const envPrefix = "KATAKV_"
