package config

import (
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"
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
	text("data", "DIR", "directory that holds this node's data; created when absent",
		func(c *Config) *string { return &c.Data }),
	text("peer-listen", "HOST:PORT", "where other nodes connect", func(c *Config) *string { return &c.Listen.Peer }),
	text("cluster-listen", "HOST:PORT", "where Redis Cluster clients connect",
		func(c *Config) *string { return &c.Listen.Cluster }),
	text("plain-listen", "HOST:PORT", "where all other Redis clients connect; every key is answered",
		func(c *Config) *string { return &c.Listen.Plain }),
	text("http-listen", "HOST:PORT", "where health, metrics and status are served",
		func(c *Config) *string { return &c.Listen.HTTP }),
	text("advertise-peer", "HOST:PORT", "how other nodes reach peer-listen, when that differs",
		func(c *Config) *string { return &c.Advertise.Peer }),
	text("advertise-cluster", "HOST:PORT", "how clients reach cluster-listen, when that differs",
		func(c *Config) *string { return &c.Advertise.Cluster }),
	text("advertise-plain", "HOST:PORT", "how clients reach plain-listen, when that differs",
		func(c *Config) *string { return &c.Advertise.Plain }),
	text("advertise-http", "HOST:PORT", "how clients reach http-listen, when that differs",
		func(c *Config) *string { return &c.Advertise.HTTP }),
	text("sentinel-listen", "HOST:PORT", "where Redis Sentinel clients ask for a healthy node; closed unless set",
		func(c *Config) *string { return &c.Sentinel.Listen }),
	text("advertise-sentinel", "HOST:PORT", "how clients reach sentinel-listen, when that differs",
		func(c *Config) *string { return &c.Sentinel.Advertise }),
	text("sentinel-master-name", "NAME", "name under which Sentinel clients ask for the master, the same on all nodes",
		func(c *Config) *string { return &c.Sentinel.MasterName }),
	boolean("sentinel-auth", "require clients of the Sentinel port to authenticate as a user of the cluster",
		func(c *Config) *bool { return &c.Sentinel.Auth }),
	text("zone", "NAME", "failure domain, such as a rack: replicas of a shard are spread over zones",
		func(c *Config) *string { return &c.Zone }),
	text("join", "HOST:PORT,...", "peer addresses of members of a cluster: a node with an empty data directory joins "+
		"it, and a member learns where the others are now",
		func(c *Config) *string { return &c.Join }),
	{
		"cores", "N",
		"goroutines that execute writes, each for a share of the node's shards; auto: two for each five processors",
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
				return fmt.Errorf("%q is not a whole number", s)
			}
			return nil
		},
	},
	{
		"memory", "SIZE",
		"resident memory to stay below; caches and buffers are sized by it; auto: half of the machine's, and at most " +
			"3/4 of a container's limit; nodes of 'katakv up' share that",
		func(c *Config) string {
			if c.MemoryBytes == 0 {
				return auto
			}
			return FormatBytes(c.MemoryBytes)
		},
		func(c *Config, s string) (err error) {
			if s == auto {
				s = "0"
			}
			c.MemoryBytes, err = ParseBytes(s)
			return err
		},
	},
	{
		"copy-rate", "SIZE", "bytes a second that the node sends at most when replicas are copied",
		func(c *Config) string { return FormatBytes(c.CopyBytesPerSecond) },
		func(c *Config, s string) (err error) { c.CopyBytesPerSecond, err = ParseBytes(s); return err },
	},
	boolean("insecure-listen", "listen beyond loopback without TLS, and hear other machines while no password is "+
		"set: for a network that you trust",
		func(c *Config) *bool { return &c.InsecureListen }),
	text("tls-cert", "FILE", "certificate of this node, in PEM, for all its ports; read again when it changes",
		func(c *Config) *string { return &c.TLS.Cert }),
	text("tls-key", "FILE", "private key of tls-cert", func(c *Config) *string { return &c.TLS.Key }),
	text("tls-ca", "FILE", "certificates of the authority, which the other nodes' must be of",
		func(c *Config) *string { return &c.TLS.CA }),
	{
		"tls-mode", "MODE",
		"require refuses connections without TLS; prefer also takes and makes them, while a cluster is changed to TLS",
		func(c *Config) string { return c.TLSMode.String() },
		func(c *Config, s string) error { return c.TLSMode.UnmarshalText([]byte(s)) },
	},
	boolean("tls-auth-clients", "ask clients for a certificate of the authority, too",
		func(c *Config) *bool { return &c.TLSAuthClients }),
	text("reset-password-file", "FILE", "give the default user the password in this file, and every permission: for "+
		"who has forgotten all others",
		func(c *Config) *string { return &c.ResetPasswordFile }),
	text("archive-key-file", "FILE", "keys that encrypt the cluster's archive, the same on all nodes: a line with 64 "+
		"hexadecimal digits, as openssl rand -hex 32 writes it",
		func(c *Config) *string { return &c.ArchiveKeyFile }),
	text("follow-password-file", "FILE", "password for the cluster that this one follows, the same on all nodes",
		func(c *Config) *string { return &c.FollowPasswordFile }),
	text("follow-ca", "FILE", "certificates of that cluster's authority (default: those of this machine)",
		func(c *Config) *string { return &c.FollowCA }),
	duration("tick-interval", "unit of Raft's own timers, which replace a leader after 10 to 20 of it if nothing "+
		"faster has",
		func(c *Config) *time.Duration { return &c.TickInterval }),
	duration("request-timeout", "how long a request waits for a leader or a quorum",
		func(c *Config) *time.Duration { return &c.RequestTimeout }),
	duration("shutdown-delay", "how long the node keeps serving after SIGTERM while /readyz fails, for load balancers",
		func(c *Config) *time.Duration { return &c.ShutdownDelay }),
	{
		"log-level", "LEVEL", "least severe level to log: debug, info, warn or error",
		func(c *Config) string { return strings.ToLower(c.LogLevel.String()) },
		func(c *Config, s string) error {
			var level slog.Level
			if err := level.UnmarshalText([]byte(s)); err != nil {
				return fmt.Errorf("%q is none of debug, info, warn, error", s)
			}
			c.LogLevel = level
			return nil
		},
	},
	text("log-format", "FORMAT", "form of log lines: text or json", func(c *Config) *string { return &c.LogFormat }),
}

func text(name, kind, usage string, field func(*Config) *string) setting {
	return setting{
		name, kind, usage,
		func(c *Config) string { return *field(c) },
		func(c *Config, s string) error { *field(c) = s; return nil },
	}
}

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
	flagged bool   // its value is from a flag
	source  string // the variable or file with its value; empty: neither has one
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
