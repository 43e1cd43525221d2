package placement

import (
	"cmp"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
)

// Settings apply to the whole cluster.
type Settings struct {
	Replicas      int `json:"replicas"`      // voters per shard
	MaxValueBytes int `json:"maxValueBytes"` // largest value accepted

	// RequestRetention is how long a shard remembers a request, in whole milliseconds; zero means the default.
	RequestRetention time.Duration `json:"requestRetention,omitempty"`

	// Consistency applies to reads that do not choose one.
	Consistency katakv.Consistency `json:"consistency,omitzero"`

	// StrongReads is how a leader makes sure that it still leads before it answers a strong read.
	StrongReads StrongReads `json:"strongReads,omitempty"`

	// DeadAfter is how long a node may be silent before it is declared dead and its replicas are rebuilt elsewhere, in
	// whole milliseconds; zero means DefaultDeadAfter.
	DeadAfter time.Duration `json:"deadAfter,omitempty"`

	// AuditEvery is the time within which the replicas of every shard are compared once, in whole milliseconds; zero
	// means DefaultAuditEvery.
	AuditEvery time.Duration `json:"auditEvery,omitempty"`

	// Hold pauses changes of the cluster: no move begins, and no node is declared dead.
	Hold bool `json:"hold,omitempty"`

	// AutoSplit lets the controller split shards that are too large or too busy.
	AutoSplit bool `json:"autoSplit,omitempty"`

	// SplitBytes is the size on one node's disk above which a shard is too large; zero means DefaultSplitBytes.
	SplitBytes int64 `json:"splitBytes,omitempty"`

	// PlainDatabase0 chooses what the plain port shows as database 0.
	PlainDatabase0 PlainDatabase0 `json:"plainDatabase0,omitempty"`

	// PipelineOrder chooses in which order the commands of a pipeline take effect on the plain port.
	PipelineOrder PipelineOrder `json:"pipelineOrder,omitempty"`

	// MultiKeyCommands chooses whether commands such as MSET are atomic across shards.
	MultiKeyCommands MultiKeyCommands `json:"multiKeyCommands,omitempty"`

	// SearchDefaultDialect applies to search queries without DIALECT.
	SearchDefaultDialect SearchDialect `json:"searchDefaultDialect,omitempty"`

	// BloomErrorRate, BloomInitialSize and BloomExpansion are the [BloomDefaults].
	BloomErrorRate   BloomErrorRate   `json:"bloomErrorRate,omitempty"`
	BloomInitialSize BloomInitialSize `json:"bloomInitialSize,omitempty"`
	BloomExpansion   BloomExpansion   `json:"bloomExpansion,omitempty"`

	// BusyReplyThreshold and ScriptTimeout are zero for their defaults. [Settings.BusyAfter] and
	// [Settings.ScriptTimeLimit] return the effective values.
	BusyReplyThreshold BusyThreshold `json:"busyReplyThreshold,omitempty"`
	ScriptTimeout      time.Duration `json:"scriptTimeout,omitempty"`

	// LeaderPlacement chooses whether leaders follow the clients.
	LeaderPlacement LeaderPlacement `json:"leaderPlacement,omitempty"`

	// Moves is how many moves may be under way at a time; zero means the controller's default.
	Moves int `json:"moves,omitempty"`

	// KeyspaceEvents are the keyspace events to which clients may subscribe.
	KeyspaceEvents keyevent.Classes `json:"keyspaceEvents,omitzero"`

	// Archive is the URL of the archive of all changes; empty: there is none.
	Archive string `json:"archive,omitempty"`

	// ArchiveKeep is the archive's retention for point-in-time recovery; zero means unlimited.
	ArchiveKeep time.Duration `json:"archiveKeep,omitempty"`

	// HistoryBytes is how much of its history of changes a shard keeps for readers that fall behind; zero means
	// DefaultHistoryBytes.
	HistoryBytes int64 `json:"historyBytes,omitempty"`

	// Feed enables the change feed (CDC), which applications and standbys read.
	Feed bool `json:"feed,omitempty"`

	// ReadOnly makes the cluster reject clients' writes.
	ReadOnly bool `json:"readOnly,omitempty"`

	// FeedStreams describes the Redis streams to which the cluster writes changes of keys. The function
	// cdc.ParseFeedStreams reads it.
	FeedStreams string `json:"feedStreams,omitempty"`

	// Limits are the limits on the size of databases.
	Limits DatabaseLimits `json:"limits,omitzero"`

	// Follow is the URL of the primary that this cluster replicates as a standby; see [ParseFollowed]. Empty: none.
	Follow string `json:"follow,omitempty"`
	// FollowSince is the epoch at which the cluster became a standby. It identifies that period without clients'
	// writes, and is cleared only when the cluster accepts writes again: any later replication must then begin anew.
	// Zero: the cluster accepts writes, or has not been a standby since it last did.
	FollowSince katakv.Epoch `json:"followSince,omitempty"`
	// FollowResync is the epoch at which an operator last told the standby to accept a source that has changed, and to
	// copy it again; see [SetFollow]. Zero: never.
	FollowResync katakv.Epoch `json:"followResync,omitempty"`

	// MaxFeatureLevel is a limit for the feature level. With one, nodes can return to an older program; zero means no
	// limit.
	MaxFeatureLevel katakv.FeatureLevel `json:"maxFeatureLevel,omitempty"`
}

// SettingTable has a row for each setting that can be changed while the cluster runs, in the order of the manual. It
// is read-only.
var SettingTable = []Setting{{
	Name: "replicas", Default: "3, or the number of nodes if less", Config: ConfigGet,
	Usage: "replication factor; replicas are added or removed to match",
	value: &typed[SetReplicas, int]{
		field:  func(s *Settings) *int { return &s.Replicas },
		syntax: integer,
		check:  between(1, katakv.MaxReplicas, "%d replicas"),
	},
}, {
	Name: "dead-after", Default: "5m", Config: ConfigGet,
	Usage: "how long a node may be unreachable before it is declared dead",
	value: &typed[SetDeadAfter, time.Duration]{
		field:  func(s *Settings) *time.Duration { return &s.DeadAfter },
		syntax: duration.notZero("hold=true keeps nodes from being declared dead"),
		unset:  DefaultDeadAfter, check: millisecondsFrom(MinDeadAfter),
		format: "declare nodes dead after %v of silence",
	},
}, {
	Name: "audit-every", Default: "24h", Config: ConfigGet, Usage: "interval between replica audits of each shard",
	value: &typed[SetAuditEvery, time.Duration]{
		field:  func(s *Settings) *time.Duration { return &s.AuditEvery },
		syntax: duration.notZero("to audit rarely, use a long interval, such as 8760h"),
		unset:  DefaultAuditEvery, check: millisecondsFrom(MinAuditEvery),
		format: "compare the replicas of every shard once in %v",
	},
}, {
	Name: "hold", Default: "false", Config: ConfigGet,
	Usage: "start no moves and declare no node dead; running moves finish",
	value: &typed[SetHold, bool]{
		field:    func(s *Settings) *bool { return &s.Hold },
		syntax:   boolean,
		describe: either(true, "hold all moves", "resume moves"),
	},
}, {
	Name: "auto-split", Default: "true unless --shards was a number", Config: ConfigGet,
	Usage: "split shards automatically by size, load and node count; see 'katakv plan splits'",
	value: &typed[SetAutoSplit, bool]{
		field:    func(s *Settings) *bool { return &s.AutoSplit },
		syntax:   boolean,
		describe: either(true, "split shards that are too large or too busy", "split shards only when asked"),
	},
}, {
	Name: "split-bytes", Default: "4GiB", Config: ConfigGet,
	Usage: "on-disk size at which a shard is split; with --shards auto, the default needs more nodes than replicas",
	value: &typed[SetSplitBytes, int64]{
		field:  func(s *Settings) *int64 { return &s.SplitBytes },
		syntax: size[int64]().notZero("auto-split=false disables automatic splits"),
		unset:  DefaultSplitBytes, check: atLeast[int64](MinSplitBytes),
		format: "treat shards of more than %d bytes as too large",
	},
}, {
	Name: "moves", Default: "16", Usage: "maximum number of concurrent replica moves",
	value: &typed[SetMoves, int]{
		field:  func(s *Settings) *int { return &s.Moves },
		syntax: integer.notZero("hold=true pauses replica moves"),
		check:  checkMoves, format: "let %d replicas move at a time",
	},
}, {
	Name: "plain-database-0", Default: "spread",
	Usage: "single gives the plain port a separate, unsharded database 0; the current one must be empty",
	value: &typed[SetPlainDatabase0, PlainDatabase0]{
		field:  func(s *Settings) *PlainDatabase0 { return &s.PlainDatabase0 },
		syntax: oneOf(DatabaseSpread, DatabaseSingle).rejectZero(errNoChoice),
		label:  "database 0 of the plain port",
		describe: either(DatabaseSingle, "give the plain port a database 0 of its own, in one slot",
			"serve the sharded database 0 on the plain port"),
	},
}, {
	Name: "leader-placement", Default: "follow-clients",
	Usage: "follow-clients: leaders move to a node while most requests arrive at its plain port; even: they stay" +
		" spread over all nodes",
	value: &typed[SetLeaderPlacement, LeaderPlacement]{
		field:  func(s *Settings) *LeaderPlacement { return &s.LeaderPlacement },
		syntax: oneOf(LeadersFollowClients, LeadersEven),
		format: "set the placement of leaders to %s",
	},
}, {
	Name: "pipeline-order", Default: "strict",
	Usage: "order of a pipeline's commands on the plain port; strict: as in Redis; per-shard: only within each " +
		"shard, which is faster",
	value: &typed[SetPipelineOrder, PipelineOrder]{
		field:  func(s *Settings) *PipelineOrder { return &s.PipelineOrder },
		syntax: oneOf(PipelineStrict, PipelinePerShard), check: checkPipelineOrder, admit: admitPipelineOrder,
		format: "set the order of pipelines to %s",
	},
}, {
	Name: "multi-key-commands", Default: "atomic",
	Usage: "per-shard: each shard executes MSET, DEL, UNLINK, MGET, EXISTS and TOUCH for its own keys, and " +
		"blocking pops check their keys one by one, which is faster but not atomic",
	value: &typed[SetMultiKeyCommands, MultiKeyCommands]{
		field:  func(s *Settings) *MultiKeyCommands { return &s.MultiKeyCommands },
		syntax: oneOf(MultiKeyAtomic, MultiKeyPerShard),
		describe: either(MultiKeyPerShard, "execute MSET, DEL and MGET per shard",
			"execute MSET, DEL and MGET atomically"),
	},
}, {
	Name: "search-default-dialect", Default: "1", Config: ConfigSet,
	Usage: "the syntax of search queries that have no DIALECT",
	value: &typed[SetSearchDialect, SearchDialect]{
		field:  func(s *Settings) *SearchDialect { return &s.SearchDefaultDialect },
		syntax: dialects, check: checkDialect,
		format: "set the default search dialect to %v",
	},
}, {
	Name: "bf-error-rate", Default: "0.01", Config: ConfigSet,
	Usage: "default error rate of a new Bloom filter",
	value: &typed[SetBloomErrorRate, BloomErrorRate]{
		field:  func(s *Settings) *BloomErrorRate { return &s.BloomErrorRate },
		syntax: syntax[BloomErrorRate]{kind: "RATE", parse: parseBloomErrorRate},
		check:  parsable(parseBloomErrorRate),
		format: "set the default error rate of Bloom filters to %v",
	},
}, {
	Name: "bf-initial-size", Default: "100", Config: ConfigSet,
	Usage: "default capacity of a new Bloom filter",
	value: &typed[SetBloomInitialSize, BloomInitialSize]{
		field:  func(s *Settings) *BloomInitialSize { return &s.BloomInitialSize },
		syntax: syntax[BloomInitialSize]{kind: "N", parse: parseBloomInitialSize},
		check:  parsable(parseBloomInitialSize),
		format: "set the default capacity of Bloom filters to %v",
	},
}, {
	Name: "bf-expansion-factor", Default: "2", Config: ConfigSet,
	Usage: "default expansion of a new Bloom filter; 0 makes it non-scaling",
	value: &typed[SetBloomExpansion, BloomExpansion]{
		field:  func(s *Settings) *BloomExpansion { return &s.BloomExpansion },
		syntax: syntax[BloomExpansion]{kind: "N", parse: parseBloomExpansion},
		check:  parsable(parseBloomExpansion),
		format: "set the default expansion of Bloom filters to %v",
	},
}, {
	Name: "busy-reply-threshold", Default: "5s",
	Usage: "how long a script runs before other clients get BUSY; 0 lets them wait",
	value: &typed[SetBusyReplyThreshold, BusyThreshold]{
		field: func(s *Settings) *BusyThreshold { return &s.BusyReplyThreshold },
		kind:  "DURATION", parseStep: parseBusyThreshold,
		check: func(_ string, t BusyThreshold) error { return checkBusyThreshold(t.duration()) },
	},
}, {
	Name: "script-timeout", Default: "5m",
	Usage: "how long a script runs before it is ended and rolled back, 10ms to 1h",
	value: &typed[SetScriptTimeout, time.Duration]{
		field:  func(s *Settings) *time.Duration { return &s.ScriptTimeout },
		syntax: duration, unset: DefaultScriptTimeout, check: checkScriptTimeout, admit: admitScriptTimeout,
		format: "end scripts that run for more than %v",
	},
}, {
	Name: "notify-keyspace-events", Default: "none", Config: ConfigSet,
	Usage: "keyspace notifications, as in Redis: KEA for most events, Ex for expired keys",
	value: &typed[SetKeyspaceEvents, keyevent.Classes]{
		field:  func(s *Settings) *keyevent.Classes { return &s.KeyspaceEvents },
		syntax: syntax[keyevent.Classes]{kind: "CLASSES", parse: keyevent.Parse},
		describe: func(c keyevent.Classes) string {
			return "publish these keyspace events: " + cmp.Or(c.String(), "none")
		},
	},
}, {
	Name: "max-value-bytes", Default: "64MiB",
	Usage: "maximum value size, up to 64MiB; only 64MiB can be lowered, to 8MiB or more",
	value: &typed[SetMaxValueBytes, int]{
		field:  func(s *Settings) *int { return &s.MaxValueBytes },
		syntax: size[int](), check: between(1, katakv.MaxValueBytes, "value limit %d"), admit: admitValueLimit,
		format: "accept values of up to %d bytes",
	},
}, {
	Name: "max-bytes", Default: "0",
	Usage: "size limit of a database (0 unless given) or of all together, counting one replica; 0 is unlimited",
	value: &typed[SetMaxBytes, int64]{kind: "[DATABASE:|all:]SIZE", parseStep: parseMaxBytes},
}, {
	Name: "maxmemory-policy", Default: "noeviction",
	Usage: "eviction policy at max-bytes, such as allkeys-lru; noeviction rejects writes",
	value: &typed[SetEviction, Eviction]{kind: "[DATABASE:|all:]POLICY", parseStep: parsePolicy},
}, {
	Name: "archive", Default: "none",
	Usage: "archive for point-in-time recovery: s3://BUCKET/PREFIX, or a directory shared by all nodes",
	value: &typed[SetArchive, string]{
		field:  func(s *Settings) *string { return &s.Archive },
		syntax: textOrNone("URL"), check: visible(maxArchiveBytes), label: "the archive's URL",
		admit: admitArchive, describe: either("", "disable archiving", "archive all changes"),
	},
}, {
	Name: "archive-keep", Default: "0", Usage: "archive retention, such as 30d; 0 keeps everything",
	value: &typed[SetArchiveKeep, time.Duration]{
		field:  func(s *Settings) *time.Duration { return &s.ArchiveKeep },
		syntax: days, check: atLeast(MinArchiveKeep), describe: describeRetention,
	},
}, {
	Name: "feed", Default: "false", Usage: "enable the change feed (CDC) over HTTP",
	value: &typed[SetFeed, bool]{
		field:    func(s *Settings) *bool { return &s.Feed },
		syntax:   boolean,
		describe: either(true, "enable the change feed", "disable the change feed"),
	},
}, {
	Name: "follow", Default: "none", alone: true,
	Usage: "run as a standby of katakv://HOST:PORT,... (plain ports; katakvs:// for TLS); none promotes the " +
		"standby; resync accepts a replaced primary",
	value: &typed[SetFollow, string]{
		field: func(s *Settings) *string { return &s.Follow },
		kind:  "URL", parseStep: parseFollow, check: visible(maxFollowBytes),
	},
}, {
	Name: "read-only", Default: "false", alone: true,
	Usage: "reject client writes; the command waits for running writes",
	value: &typed[SetReadOnly, bool]{
		field:  func(s *Settings) *bool { return &s.ReadOnly },
		syntax: boolean,
	},
}, {
	Name: "feed-streams", Default: "none",
	Usage: "space-separated Redis streams that receive the change feed, such as 'changes " +
		"orders?prefix=order:&values=true'",
	value: &typed[SetFeedStreams, string]{
		field:  func(s *Settings) *string { return &s.FeedStreams },
		syntax: textOrNone("STREAMS"), check: checkFeedStreams,
		describe: zeroOr[string]("stop writing changes to streams", "write changes to these streams: %s"),
	},
}, {
	Name: "history-bytes", Default: "256MiB",
	Usage: "change history retained per shard for feeds, standbys and the archive",
	value: &typed[SetHistoryBytes, int64]{
		field:  func(s *Settings) *int64 { return &s.HistoryBytes },
		syntax: size[int64]().notZero("archive=none, feed=false and feed-streams=none disable the change history"),
		check:  atLeast[int64](MinHistoryBytes),
		format: "keep up to %d bytes of each shard's changes",
	},
}, {
	Name: "max-feature-level", Default: "0",
	Usage: "cap the feature level so that an upgrade can be rolled back; 0 is no cap",
	value: &typed[SetMaxFeatureLevel, katakv.FeatureLevel]{
		field:  func(s *Settings) *katakv.FeatureLevel { return &s.MaxFeatureLevel },
		syntax: featureLevel, admit: admitLevelLimit,
		describe: zeroOr[katakv.FeatureLevel]("let the feature level rise",
			"keep the feature level from rising above %d"),
	},
}}
