package redisconf

import (
	"math"

	"github.com/katakv/katakv/internal/api/server/parameters"
)

const maxPort = math.MaxUint16

// table has every directive of Redis 8.12 and Valkey 9.2, and older ones that configurations still contain.
// The manual lists the rows in this order.
var table = []directive{
	// Network.
	{names: "port", value: integer(func(c *Config) *int { return &c.Port }, 0, maxPort)},
	{names: "bind", value: accessor{setBind, getBind}},
	{names: "unixsocket", value: text(func(c *Config) *string { return &c.UnixSocket })},
	{names: "unixsocketperm", value: accessor{single(setSocketMode), getSocketMode}},
	{names: "unixsocketgroup", value: text(func(c *Config) *string { return &c.UnixSocketGroup })},
	{names: "timeout", value: live(parameter)},
	{names: "tcp-keepalive", value: accessor{single(setKeepAlive), getKeepAlive}, note: "The default is 15."},
	{
		names: "maxclients", value: live(integer(func(c *Config) *int { return &c.MaxClients }, 1, math.MaxInt32).set),
		note: "The default is 12,000. Clients get at most 60 % of the open file limit.",
	},
	{
		names: "client-output-buffer-limit", value: live(addOutputLimits),
		note: "Limits [undelivered messages](redis.md#slow-subscribers). The class `replica` has no effect.",
	},

	// Access.
	{names: "protected-mode", value: live(yesNo(func(c *Config) *bool { return &c.ProtectedMode }).set)},
	{names: "requirepass", value: live(text(func(c *Config) *string { return &c.Accounts.Password }).set)},
	{names: "user", value: live(addUser)},
	{names: "aclfile", value: text(func(c *Config) *string { return &c.Accounts.File })},
	{
		names: "acl-pubsub-default",
		value: toggle(func(c *Config) *bool { return &c.Accounts.AllChannels }, "allchannels", "resetchannels"),
	},
	{names: "rename-command", value: live(renameCommand)},
	{
		names: "enable-debug-command",
		value: choice(func(c *Config) *string { return &c.DebugCommand }, "no", "local", "yes"),
	},
	{
		names: "enable-module-command enable-protected-configs",
		value: choice(func(*Config) *string { return new("no") }, "no", "local", "yes"),
		note:  "Always `no`: clients can neither load modules nor change paths.",
	},

	// TLS.
	{names: "tls-port", value: integer(func(c *Config) *int { return &c.TLS.Port }, 0, maxPort)},
	{names: "tls-cert-file", value: text(func(c *Config) *string { return &c.TLS.CertFile })},
	{names: "tls-key-file", value: text(func(c *Config) *string { return &c.TLS.KeyFile })},
	{names: "tls-ca-cert-file", value: text(func(c *Config) *string { return &c.TLS.CAFile })},
	{names: "tls-ca-cert-dir", value: text(func(c *Config) *string { return &c.TLS.CADir })},
	{
		names: "tls-auth-clients",
		value: choice(func(c *Config) *string { return &c.TLS.authClients }, "yes", "no", "optional"),
	},
	{
		names: "tls-protocols", note: "TLS 1.2 and 1.3.",
		value: text(func(c *Config) *string { return &c.TLS.protocols }),
	},
	{
		names: "tls-ciphers", value: text(func(c *Config) *string { return &c.TLS.ciphers }),
		note: "Selects among the ECDHE ciphers with AES-GCM or ChaCha20.",
	},

	// Data.
	{names: "dir", value: accessor{single(setDir), getDir}, note: "KataKV's data is in the subdirectory `katakv`."},
	{names: "save", value: live(addSavePoints), note: forSnapshots},
	{names: "appendonly", value: live(yesNo(func(c *Config) *bool { return &c.AppendOnly }).set), note: forSnapshots},
	{
		names: "dbfilename", note: forSnapshots,
		value: fileName(func(c *Config) *string { return &c.DBFilename }, unnamedDBFile),
	},
	{
		names: "appendfilename", note: forSnapshots,
		value: fileName(func(c *Config) *string { return &c.AppendFilename }, ""),
	},
	{
		names: "appenddirname", note: forSnapshots,
		value: fileName(func(c *Config) *string { return &c.AppendDirname }, ""),
	},
	{
		names: "rdbcompression", note: forSnapshots,
		value: live(yesNo(func(c *Config) *bool { return &c.RDBCompression }).set),
	},
	{names: "shutdown-on-sigterm", value: accessor{setOnSignal, getOnSignal}, note: "It also applies to `SIGINT`."},
	{
		names: "aof-load-truncated", note: forAdoption,
		value: yesNo(func(c *Config) *bool { return &c.AOFLoadTruncated }),
	},
	{names: "rdbchecksum", value: yesNo(func(c *Config) *bool { return &c.RDBChecksum }), note: forAdoption},
	{names: "databases", value: live(single(setDatabases)), note: "At most 16."},
	{names: "maxmemory", value: live(single(setMaxMemory))},
	{names: "maxmemory-policy", value: live(single(setEviction)), note: "Except `allkeys-lrm` and `volatile-lrm`."},
	{names: "proto-max-bulk-len", value: live(single(setMaxBulk)), note: "At most, and by default, `64mb`."},
	{
		names: "min-replicas-to-write min-slaves-to-write", value: minReplicas(),
		note: "`0`, or `1` [in a cluster](#in-a-cluster).",
	},
	{names: "busy-reply-threshold lua-time-limit", value: live(setBusyThreshold)},
	{names: "script-timeout", value: live(parameter), note: "[Only KataKV has it](#katakvs-own-settings)."},
	{names: "search-default-dialect", value: live(parameter)},
	{names: "bf-error-rate bf-initial-size bf-expansion-factor", value: live(parameter)},
	{names: "loadmodule", value: live(loadModule), note: "Only for [known modules](#modules)."},
	{names: "notify-keyspace-events", value: live(parameter), note: "The classes `Ag$lshzxeKEtmdn`."},
	{names: "tracking-table-max-keys", value: live(capped(parameters.MaxTrackedKeys, true))},

	// Process and monitoring.
	{names: "include"}, // see Config.apply
	{names: "daemonize", value: yesNo(func(c *Config) *bool { return &c.Daemonize })},
	{
		names: "supervised", note: "Only systemd is notified.",
		value: choice(func(c *Config) *string { return &c.Supervised }, "no", "auto", "systemd", "upstart"),
	},
	{names: "pidfile", value: text(func(c *Config) *string { return &c.PIDFile })},
	{names: "loglevel", value: live(single(setLogLevel))},
	{names: "logfile", value: text(func(c *Config) *string { return &c.LogFile })},
	{names: "log-format", value: toggle(func(c *Config) *bool { return &c.LogJSON }, "json", "legacy", "logfmt")},
	{names: "syslog-enabled", value: yesNo(func(c *Config) *bool { return &c.Syslog.Enabled })},
	{names: "syslog-ident", value: text(func(c *Config) *string { return &c.Syslog.Ident })},
	{
		names: "syslog-facility",
		value: choice(func(c *Config) *string { return &c.Syslog.Facility },
			"user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"),
	},
	{
		names: "slowlog-log-slower-than commandlog-execution-slower-than commandlog-request-larger-than " +
			"commandlog-reply-larger-than latency-monitor-threshold latency-tracking latency-tracking-info-percentiles",
		value: live(parameter),
	},
	{
		names: "slowlog-max-len commandlog-slow-execution-max-len commandlog-large-request-max-len " +
			"commandlog-large-reply-max-len",
		value: live(capped(parameters.MaxLogEntries, false)), note: "At most 10,000.",
	},

	{
		class: irrelevant,
		note:  "Every write is synced to disk before it is acknowledged, unless `KATAKV_SYNC` is `everysec`.",
		names: "appendfsync stop-writes-on-bgsave-error rdb-del-sync-files " +
			"rdb-save-incremental-fsync no-appendfsync-on-rewrite auto-aof-rewrite-percentage " +
			"auto-aof-rewrite-min-size aof-use-rdb-preamble aof-timestamp-enabled aof-rewrite-incremental-fsync " +
			"aof-disable-auto-gc aof-load-corrupt-tail-max-size rdb-version-check sanitize-dump-payload " +
			"shutdown-timeout shutdown-on-sigint backupdirname backup-sealed-ttl bgsave-default-method " +
			"forkless-policy forkless-infrastructure-enabled",
	},
	{
		class: irrelevant, note: "Values are stored on disk, in other encodings.",
		names: "hash-max-listpack-entries hash-max-listpack-value hash-max-ziplist-entries hash-max-ziplist-value " +
			"list-max-listpack-size list-max-ziplist-size list-max-ziplist-entries list-max-ziplist-value " +
			"list-compress-depth set-max-intset-entries set-max-listpack-entries set-max-listpack-value " +
			"zset-max-listpack-entries zset-max-listpack-value zset-max-ziplist-entries zset-max-ziplist-value " +
			"hll-sparse-max-bytes stream-node-max-bytes stream-node-max-entries array-slice-size array-sparse-kmax " +
			"array-sparse-kmin bitmap-default-roaring hash-min-template-entries hash-max-template-entries " +
			"hash-rdb-load-min-template-entries hash-rdb-load-max-template-entries " +
			"hash-rdb-load-template-disassembly-threshold",
	},
	{
		class: irrelevant, note: "KataKV manages memory, expiry and eviction differently.",
		names: "activedefrag active-defrag-cycle-max active-defrag-cycle-min active-defrag-cycle-us " +
			"active-defrag-ignore-bytes active-defrag-max-scan-fields active-defrag-threshold-lower " +
			"active-defrag-threshold-upper active-expire-effort activerehashing jemalloc-bg-thread disable-thp " +
			"lazyfree-lazy-eviction lazyfree-lazy-expire lazyfree-lazy-server-del lazyfree-lazy-user-del " +
			"lazyfree-lazy-user-flush lazyexpire-nested-arbitrary-keys lfu-decay-time lfu-log-factor " +
			"maxmemory-samples maxmemory-eviction-tenacity key-memory-histograms hash-seed oom-score-adj " +
			"oom-score-adj-values maxmemory-scripts",
	},
	{
		class: irrelevant, note: "KataKV uses all CPUs, and has no main event loop.",
		names: "io-threads io-threads-do-reads io-threads-always-active events-per-io-thread hz dynamic-hz lookahead " +
			"prefetch-batch-max-size server-cpulist server_cpulist bio-cpulist bio_cpulist aof-rewrite-cpulist " +
			"aof_rewrite_cpulist bgsave-cpulist bgsave_cpulist max-new-connections-per-cycle " +
			"max-new-tls-connections-per-cycle min-io-threads-avoid-copy-reply min-string-size-avoid-copy-reply " +
			"min-string-size-avoid-copy-reply-threaded tcp-backlog mptcp vset-force-single-threaded-execution " +
			"priority-subnets priority-preemptive-poll-interval-us maxclients-reserved",
	},
	{
		class: irrelevant, note: "Input buffers and logs have fixed limits, and scripts a fixed API.",
		names: "client-query-buffer-limit maxmemory-clients " +
			"lua-replicate-commands lua-enable-deprecated-api lua-enable-insecure-api acllog-max-len " +
			"slowlog-entry-max-argc slowlog-entry-max-string-len stream-idmp-duration stream-idmp-maxsize",
	},
	{
		class: irrelevant, note: "They apply only to Redis replication.",
		names: "bind-source-addr dual-channel-replication-enabled masterauth masteruser min-replicas-max-lag " +
			"min-slaves-max-lag primaryauth primaryuser propagation-error-behavior repl-backlog-size " +
			"repl-backlog-ttl repl-disable-tcp-nodelay repl-diskless-load repl-diskless-sync " +
			"repl-diskless-sync-delay repl-diskless-sync-max-replicas repl-mptcp repl-ping-replica-period " +
			"repl-ping-slave-period repl-rdb-channel repl-timeout replica-announce-ip replica-announce-port " +
			"replica-announced replica-full-sync-buffer-limit replica-ignore-disk-write-errors " +
			"replica-ignore-maxmemory replica-lazy-flush replica-priority replica-read-only " +
			"replica-serve-stale-data slave-announce-ip slave-announce-port slave-ignore-maxmemory " +
			"slave-lazy-flush slave-priority slave-read-only slave-serve-stale-data socket-mark-id " +
			"tls-client-cert-file tls-client-key-file tls-client-key-file-pass tls-replication " +
			"tls-expected-peer-name repl-compression repl-compression-max-latency repl-throttling-enabled",
	},
	{
		class: irrelevant, note: "They apply only to Redis Cluster.",
		names: "availability-zone cluster-allow-pubsubshard-when-down cluster-allow-reads-when-down " +
			"cluster-allow-replica-migration cluster-announce-bus-port cluster-announce-client-ipv4 " +
			"cluster-announce-client-ipv6 cluster-announce-client-port cluster-announce-client-tls-port " +
			"cluster-announce-hostname cluster-announce-human-nodename cluster-announce-ip " +
			"cluster-announce-port cluster-announce-tls-port cluster-blacklist-ttl " +
			"cluster-compatibility-sample-ratio cluster-config-file cluster-config-save-behavior " +
			"cluster-databases cluster-link-sendbuf-limit cluster-manual-failover-timeout " +
			"cluster-message-gossip-perc cluster-migration-barrier cluster-node-timeout cluster-ping-interval " +
			"cluster-port cluster-preferred-endpoint-type cluster-replica-no-failover " +
			"cluster-replica-validity-factor cluster-require-full-coverage cluster-slave-no-failover " +
			"cluster-slave-validity-factor cluster-slot-migration-handoff-max-lag-bytes " +
			"cluster-slot-migration-log-max-len cluster-slot-migration-max-archived-tasks " +
			"cluster-slot-migration-sync-buffer-drain-timeout cluster-slot-migration-write-pause-timeout " +
			"cluster-slot-stats-enabled slot-migration-max-failover-repl-bytes tls-cluster " +
			"cluster-bus-port-protected-mode cluster-replica-priority",
	},
	{
		class: irrelevant, note: "They tune OpenSSL. Changed certificate files are reloaded without a directive.",
		names: "tls-dh-params-file tls-prefer-server-ciphers tls-session-caching tls-session-cache-size " +
			"tls-session-cache-timeout tls-auto-reload-interval",
	},
	{
		class: irrelevant, note: "They change Redis's own diagnostics or compatibility modes.",
		names: "always-show-logo set-proc-title proc-title-template locale-collate crash-log-enabled " +
			"crash-memcheck-enabled ignore-warnings log-timestamp-format hide-user-data-from-log watchdog-period " +
			"use-exit-on-panic enable-debug-assert debug-context key-load-delay rdb-key-save-delay " +
			"loading-process-events-interval-bytes extended-redis-compatibility stream-stats hotkeys-top-k " +
			"hotkeys-sampling-percentage hotkeys-window-seconds",
	},
	{
		class: irrelevant, note: "They tune modules, or transports that are not enabled.",
		names: "search-* search.* json.* bf.* cf-* ts-* redisgears_2.* rdma-bind rdma-rx-size " +
			"rdma-completion-vector json-legacy-rdb-depth-limit",
	},

	{
		class: unsupported, names: "replicaof slaveof", harmless: isOneOf("no one"),
		note: "copy from a running Redis with `katakv import`; for failover, run three nodes with `KATAKV_PEERS`",
	},
	{
		class: unsupported, names: "cluster-enabled", harmless: isOneOf("no"),
		note: "remove the line, and set `KATAKV_CLUSTER_LISTEN=0.0.0.0:7200` to open a port for Redis Cluster " +
			"clients; copy a cluster of several primaries with `katakv import`",
	},
	{
		class: unsupported, names: "sentinel",
		note: "three nodes with `KATAKV_PEERS` fail over by themselves; `KATAKV_SENTINEL_LISTEN` opens a Sentinel port",
	},
	{
		class: unsupported, names: "import-mode", harmless: isOneOf("no"),
		note: "copy data with `katakv import`",
	},
	{
		class: unsupported, names: "preload-file", harmless: isOneOf(""),
		note: "put the files into `dir`, or copy them with `katakv import`",
	},
	{
		class: unsupported, names: "json-auto-create-deep-paths", harmless: isOneOf("no", "off"),
		note: "create the parents of a path before you set it",
	},
	{class: unsupported, names: "role", note: "give the rules of the role to each of its users"},
	{
		class: unsupported, names: "tls-groups", harmless: isOneOf(""),
		note: "the key exchange groups are fixed; remove the line",
	},
	{
		class: unsupported, names: "tls-alt-cert-file tls-alt-key-file tls-alt-key-file-pass", harmless: isOneOf(""),
		note: "use one certificate that all clients accept",
	},
	{class: unsupported, names: "rdma-port", harmless: isOneOf("0"), note: "use `port` or `unixsocket`"},
	{
		class: unsupported, names: "tls-key-file-pass", harmless: isOneOf(""),
		note: "decrypt the key with `openssl pkey`, and protect the file by its permissions",
	},
	{
		class: unsupported, names: "tls-auth-clients-user", harmless: isOneOf("off"),
		note: "give the users passwords, and authenticate with `AUTH`",
	},
	{
		class: unsupported, names: "tls-ciphersuites", harmless: listsAllSuites,
		note: "all three standard cipher suites of TLS 1.3 are always enabled; remove the line",
	},
}

const (
	forAdoption  = "Only affects [which data is adopted](redis-data.md)."
	forSnapshots = "See [snapshots](snapshots.md)."
)
