package feature

import "github.com/katakv/katakv"

// Levels 1 to 10.
const (
	// EffectEntries makes log entries hold the effects of commands. It also adds long strings that are stored in
	// chunks, and databases other than 0.
	EffectEntries katakv.FeatureLevel = 1
	// RecordExpiry lets nodes read and write a record together with its expiry time.
	RecordExpiry katakv.FeatureLevel = 2
	// Users adds users and the token key to the cluster map.
	Users katakv.FeatureLevel = 3
	// Collections adds hashes, lists, sets and sorted sets.
	Collections katakv.FeatureLevel = 4
	// Scripts adds Lua scripts, and stores loaded ones.
	Scripts katakv.FeatureLevel = 4
	// PubSub adds published messages between nodes.
	PubSub katakv.FeatureLevel = 4
	// OvertakenCode lets a refused map change have the code [katakv.CodeOvertaken].
	OvertakenCode katakv.FeatureLevel = 4
	// DescribeKey adds KATA TYPE, which pages of collections need.
	DescribeKey katakv.FeatureLevel = 5
	// Migrate adds MIGRATE.
	Migrate katakv.FeatureLevel = 5
	// KeyspaceEvents adds keyspace notifications to the cluster map.
	KeyspaceEvents katakv.FeatureLevel = 6
	// Geo adds the geospatial commands.
	Geo katakv.FeatureLevel = 6
	// NodeRequestIDs lets a node give request ids to the commands that it forwards. They never cause a refusal.
	NodeRequestIDs katakv.FeatureLevel = 6
	// HashGetSetExpire adds HGETDEL, HGETEX and HSETEX.
	HashGetSetExpire katakv.FeatureLevel = 7
	// Streams adds streams.
	Streams katakv.FeatureLevel = 8
	// Functions adds function libraries.
	Functions katakv.FeatureLevel = 9
	// ClientTracking adds the reports of written keys that CLIENT TRACKING needs.
	ClientTracking katakv.FeatureLevel = 9
	// ChangeLog adds the shards' change logs, requests for changes, and streams that store a position in the log.
	ChangeLog katakv.FeatureLevel = 9
	// RestorePoints lets nodes pause a leader's writes to find a consistent position of all shards, and adds the
	// archive.
	RestorePoints katakv.FeatureLevel = 9
	// Standby adds read-only and standby clusters.
	Standby katakv.FeatureLevel = 9
	// DatabaseLimits adds maxmemory for each database, eviction, OBJECT IDLETIME and OBJECT FREQ.
	DatabaseLimits katakv.FeatureLevel = 9
	// ShortGossip lets gossip omit measurements that the peer already has.
	ShortGossip katakv.FeatureLevel = 9
	// RetryWithoutReply means that a leader does not execute a retry again if the first reply was too large to store.
	RetryWithoutReply katakv.FeatureLevel = 9
	// CrossShardTransactions adds participants and decisions of two-phase commits, and queries for the last change of
	// a key. While a shard stores any, its own record has version 6.
	CrossShardTransactions katakv.FeatureLevel = 10
	// CrossShardBlocking lets a blocking command wait for keys in several slots.
	CrossShardBlocking katakv.FeatureLevel = 10
	// NoTouch adds operations that do not count as an access to their keys, for CLIENT NO-TOUCH.
	NoTouch katakv.FeatureLevel = 10
)

// Level 11.
const (
	// ConsistentSnapshots lets nodes pin a snapshot of all shards, for backups and exports.
	ConsistentSnapshots katakv.FeatureLevel = 11
	// Timelines adds timelines of the change log to entries, shards, feed positions and the archive.
	Timelines katakv.FeatureLevel = 11
	// Annotations adds annotations for change data capture to entries, participants and key patches.
	Annotations katakv.FeatureLevel = 11
	// KeyPatches adds key patches, also in participants, and the requests that fetch subkeys for cross-shard commands.
	KeyPatches katakv.FeatureLevel = 11
	// PatchStandby lets a standby apply key patches and store its replication state. It also adds the switchover, and
	// a standby's permission to resynchronize in the cluster map.
	PatchStandby katakv.FeatureLevel = 11
	// WatchLimits adds time limits and absence indexes to watched keys, and the request that checks them.
	WatchLimits katakv.FeatureLevel = 11
	// KeyReservations lets a cross-shard command reserve keys, and a participant release them.
	KeyReservations katakv.FeatureLevel = 11
	// CrossShardFlush lets participants flush a database.
	CrossShardFlush katakv.FeatureLevel = 11
	// CrossShardAllowOOM lets participants have commands that a full database accepts.
	CrossShardAllowOOM katakv.FeatureLevel = 11
	// AnySlotScripts lets a script use undeclared keys of any slot. Its reply, also a stored one, lists the keys that
	// it has read, so that they can be tracked.
	AnySlotScripts katakv.FeatureLevel = 11
	// ScriptTable lets a forwarded request carry each script once, in a table.
	ScriptTable katakv.FeatureLevel = 11
	// Redis8Commands adds the commands and options of Redis 8.8 and Valkey 9, and head format 1 of streams, with
	// idempotency ids and claim order.
	Redis8Commands katakv.FeatureLevel = 11
	// Sentinel adds the Sentinel master to the cluster map, and a node's Sentinel address to gossip.
	Sentinel katakv.FeatureLevel = 11
	// LeaderPlacement adds leader-placement and the preferred node to the cluster map. Gossip has a node's client
	// load, and whether it must hand off clients before its removal. The same level adds full databases and
	// certificate expiry to gossip.
	LeaderPlacement katakv.FeatureLevel = 11
	// CommandSemantics adds the settings pipeline-order and multi-key-commands.
	CommandSemantics katakv.FeatureLevel = 11
	// RaiseValueLimit lets max-value-bytes be raised.
	RaiseValueLimit katakv.FeatureLevel = 11
	// AccessStatsTransfer lets a new leader ask for the former leader's access statistics.
	AccessStatsTransfer katakv.FeatureLevel = 11
	// KeyCounts adds requests for key counts with TTLs, and for the counts of slots.
	KeyCounts katakv.FeatureLevel = 11
	// ActivityQueries lets nodes ask each other for hot keys, clients and the commands for MONITOR.
	ActivityQueries katakv.FeatureLevel = 11
)

// Level 12.
const (
	// JSON adds JSON documents, type 7, to records and key patches. Replies, also stored ones, may have kind 16, with
	// one reply for RESP2 and one for RESP3, and 144 levels of nesting instead of 16.
	JSON katakv.FeatureLevel = 12
	// Search adds index definitions in internal database 20, the requests that change and search them, and reads of
	// other nodes' cursors. Gossip has the stamp of a node's definitions, the progress of its builds and the shards
	// that it is reindexing. The engine has dirty keys, and the data directory has index files.
	Search katakv.FeatureLevel = 12
	// RangeDeletions lets entries and key patches delete a range of the subkeys of a list, set or sorted set; later
	// writes may reuse the range. Flag 4 in the head of a sorted set means that its member index may have stale
	// entries. Two u32 then follow the flags: the next hash to sweep, and the number of hashes left.
	RangeDeletions katakv.FeatureLevel = 12
	// ScheduledParticipants makes a leader wait up to 1.4 s if the lower time limits of all watched keys are in the
	// future, and evaluate the participant at the earliest of them. The encoding is unchanged.
	ScheduledParticipants katakv.FeatureLevel = 12
	// EarlyApply adds step 8 of a transaction, which applies a participant without waiting for the primary
	// participant. It stores a decision that lists only the primary's slot.
	EarlyApply katakv.FeatureLevel = 12
	// TrialLevel adds bit 34 to a stored participant's count of changes: it was prepared at level 12 or later, and is
	// applied by those rules. For example, level 12 draws random set members by another method, which changes SPOP.
	TrialLevel katakv.FeatureLevel = 12
	// TemplateHashes lets RESTORE read template hashes, also in participants.
	TemplateHashes katakv.FeatureLevel = 12
	// ScriptShardChannels adds SPUBLISH in scripts: in a script's reply, a channel of kind ReplyStatus is a shard
	// channel.
	ScriptShardChannels katakv.FeatureLevel = 12
	// SubscriberCounts lets nodes exchange the subscriber counts of channels.
	SubscriberCounts katakv.FeatureLevel = 12
	// KeylessRequestIDs lets a node forward a script that has a request id and no keys.
	KeylessRequestIDs katakv.FeatureLevel = 12
	// LatencyGossip adds a node's disk and network latency to gossip.
	LatencyGossip katakv.FeatureLevel = 12
	// BusyGossip adds to gossip whether one of a node's cores has large work.
	BusyGossip katakv.FeatureLevel = 12
	// PostponedShutdown adds to gossip whether a node has postponed its shutdown for a quorum.
	PostponedShutdown katakv.FeatureLevel = 12
	// SentinelAddresses adds a node's Sentinel address to the cluster map.
	SentinelAddresses katakv.FeatureLevel = 12
	// AbsentCategories lets a user's rules deny an ACL category that KataKV lacks.
	AbsentCategories katakv.FeatureLevel = 12
	// SingleNodeGrowth adds pending growth to the map of a cluster that was created with one node. IDENTITY has the
	// line single if the node created its cluster with --single.
	SingleNodeGrowth katakv.FeatureLevel = 12
	// BatchMapChanges adds the map change batch.
	BatchMapChanges katakv.FeatureLevel = 12
	// ErrorSubcodes adds subcodes to errors between nodes; see package subcode.
	ErrorSubcodes katakv.FeatureLevel = 12
)

// Level 13.
const (
	// ClockSteps adds entries that step a shard's expiry time (flag 128), version 7 of a replica's own record, and the
	// steps of a node's wall clock in replies to probes. Transactions may watch keys that only limit the shard's time.
	// Flag 16 in the head of a hash, also in key patches, adds an offset to its fields' expiry times; backups hold the
	// hash without it.
	ClockSteps katakv.FeatureLevel = 13
	// DiskReserve adds the reserve of a nearly full disk to gossip, so that leaders throttle deletions and evict for
	// the disks of their followers.
	DiskReserve katakv.FeatureLevel = 13
	// PairedLearners lets one move add two replicas to a shard, which become voters together: secondTarget in the
	// cluster map and its changes.
	PairedLearners katakv.FeatureLevel = 13
	// ShardsOnDemand means that nodes report a split point for the load of a cluster with few shards only if a split
	// pays, that a split may carry its reason (splitReason, reason), and that a large shard may store more than 512
	// MiB of request ids.
	ShardsOnDemand katakv.FeatureLevel = 13
	// SharedLimit adds a size limit for all databases together, as database 17, to the cluster map, its changes and a
	// standby's catalog, and the sizes of shards to gossip. Backups and archives record it as the limit of each
	// database.
	SharedLimit katakv.FeatureLevel = 13
	// RequestSequences lets a shard store only the latest request of each sequence of request ids; see package
	// requestid. A split copies these records to the new shard.
	RequestSequences katakv.FeatureLevel = 13
	// ParticipantReplyLimit applies the 64 KiB limit of a cross-shard transaction with a request id to its replies,
	// instead of to what its commands read. The encoding is unchanged, but an older leader could not apply a
	// participant that was accepted that way.
	ParticipantReplyLimit katakv.FeatureLevel = 13
	// LinearJSONDecode lowers the memory that cjson.decode charges for strings with escapes. An older leader would
	// exceed the limit when it executes a prepared script again.
	LinearJSONDecode katakv.FeatureLevel = 13
	// IndexTransfer lets a replica copy a search index from another replica instead of building it.
	IndexTransfer katakv.FeatureLevel = 13
	// IndexAudit adds to a replica's audit checksum whether its search indexes were damaged.
	IndexAudit katakv.FeatureLevel = 13
	// TextRules lets a search index have Unicode's rules for words and case: TEXT_RULES 2 in definitions, backups,
	// archives and the manifest. A standby below this level stops at the first such definition.
	TextRules katakv.FeatureLevel = 13
	// NarrowVectors lets a search index have vectors of 8-bit and 16-bit components, which segments store as FLOAT32.
	// A standby below this level stops at the first such definition.
	NarrowVectors katakv.FeatureLevel = 13
	// SearchDialect adds the default dialect of queries to the cluster map: searchDefaultDialect, setSearchDialect.
	SearchDialect katakv.FeatureLevel = 13
	// HybridSearch lets a node send FT.HYBRID to the shards of other nodes.
	HybridSearch katakv.FeatureLevel = 13
	// ScriptIndexes lets a node attach index definitions to a script's source, in forwarded requests and participants,
	// for FT.INFO.
	ScriptIndexes katakv.FeatureLevel = 13
	// AggregationColumns lets shards send the stored text of a property along with the value that steps use. The first
	// option _plan13 of FT.AGGREGATE selects that.
	AggregationColumns katakv.FeatureLevel = 13
	// Highlighting lets a node send HIGHLIGHT and SUMMARIZE to the shards of other nodes.
	Highlighting katakv.FeatureLevel = 13
)

// Level 14.
const (
	// AccessReports lets a node report to a shard's leader which keys it has read without that leader, for eviction.
	AccessReports katakv.FeatureLevel = 14
	// FlushReplies stores the reply to a flush in a transaction with a request id only in the first flushed slot, with
	// a fingerprint that does not depend on the shards.
	FlushReplies katakv.FeatureLevel = 14
	// HistoryBudget adds to a node's gossip how much change history its disk has space for.
	HistoryBudget katakv.FeatureLevel = 14
	// RefusalGossip adds the limits that a node's clients have recently run into to its gossip.
	RefusalGossip katakv.FeatureLevel = 14
	// SnapshotRelay lets a node read the snapshots that other nodes have pinned over their peer ports, for SYNC.
	SnapshotRelay katakv.FeatureLevel = 14
	// AdminRelay lets a node send requests of the admin API over the peer port, to a node without an HTTP port.
	AdminRelay katakv.FeatureLevel = 14
	// Shrink adds the map change shrink.
	Shrink katakv.FeatureLevel = 14
	// ShardReservations lets an executor reserve all keys of a shard, for a script that uses very many.
	ShardReservations katakv.FeatureLevel = 14
	// LongScripts adds the settings for scripts that run long to the cluster map: busyReplyThreshold, scriptTimeout,
	// setBusyReplyThreshold and setScriptTimeout. Scripts, also in participants, have no fixed limits. Nodes send each
	// other kills of scripts, and errors with CodeBusy.
	LongScripts katakv.FeatureLevel = 14
	// ScriptClock adds os.clock to scripts, which an older leader could not execute again in a participant.
	ScriptClock katakv.FeatureLevel = 14
	// HeldMemory limits the memory that a command holds, instead of what it reads. An older leader would exceed its
	// read limits when it executes a prepared participant again.
	HeldMemory katakv.FeatureLevel = 14
	// SpooledReplies lets a forwarded read or script name its client's encoding, and get a large reply in pages.
	SpooledReplies katakv.FeatureLevel = 14
	// SearchScores lets a node send the scorers BM25STD.NORM and BM25STD.TANH of FT.SEARCH and FT.AGGREGATE to the
	// shards of other nodes, and the option _plan14 of FT.HYBRID, with which tags have no score.
	SearchScores katakv.FeatureLevel = 14
	// CopiedDialect adds searchDefaultDialect to a standby's catalog, and to the extras of a restore.
	CopiedDialect katakv.FeatureLevel = 14
	// DeferredSync lets a batch of the Raft log follow unsynced ones, and record their size.
	DeferredSync katakv.FeatureLevel = 14
)

// Level 15.
const (
	// CopyEstimates adds the target node and the remaining time of each copy to a node's gossip.
	CopyEstimates katakv.FeatureLevel = 15
	// PressureGossip adds to a node's gossip how far its state engine lags behind the writes.
	PressureGossip katakv.FeatureLevel = 15
	// ValkeyScripts adds the global variable server to scripts and function libraries. An older node could neither
	// execute such a script again in a participant, nor load such a library.
	ValkeyScripts katakv.FeatureLevel = 15
	// ClusterClients lets nodes list, close and unblock each other's clients, and send them the invalidations of CLIENT
	// TRACKING REDIRECT.
	ClusterClients katakv.FeatureLevel = 15
	// ScriptCacheQueries lets a node fetch a script from the caches of other nodes, and empty those.
	ScriptCacheQueries katakv.FeatureLevel = 15
	// LongScriptKeys lets an entry of a script's KEYS be longer than a key. An older node rejects such an operation.
	LongScriptKeys katakv.FeatureLevel = 15
	// PagedStrings adds the records and key patches of paged strings, which store small changes in small subkeys, and
	// no long runs of zeros.
	PagedStrings katakv.FeatureLevel = 15
	// BriefListings adds the internal commands that estimate a shard's keys, draw one, and scan a slot by name.
	BriefListings katakv.FeatureLevel = 15
	// SavedKeyCounts lets a replica store its cached key counts in the state engine.
	SavedKeyCounts katakv.FeatureLevel = 15
	// ScriptPubSub adds PUBSUB to scripts. An older node reports its subscribed channels without their names.
	ScriptPubSub katakv.FeatureLevel = 15
	// WatchedFields adds the internal command that tells WATCH when the next field of a hash expires.
	WatchedFields katakv.FeatureLevel = 15
)

// Level 16.
const (
	// ReliabilityGossip adds a node's packet loss and network outages to its gossip, and leaders avoid a node for them.
	ReliabilityGossip katakv.FeatureLevel = 16
	// Touches adds the effect for a write of a record that changes no data, and the internal command that returns the
	// index of a shard's last change.
	Touches katakv.FeatureLevel = 16
	// ScriptRole adds the role to INFO in scripts, and rejects the sections that scripts cannot get. An older leader
	// would get other replies when it executes a prepared participant again.
	ScriptRole katakv.FeatureLevel = 16
	// ReliablePublications lets nodes number and retransmit pub/sub messages, and relay them for each other.
	ReliablePublications katakv.FeatureLevel = 16
	// BloomFilters adds the data type of Bloom filters, and the bf-* settings to the cluster map and to prepared
	// participants.
	BloomFilters katakv.FeatureLevel = 16
	// EarlyHandover makes nodes keep leaders off a node from the start of its shutdown. Older nodes do that only for
	// one that says that it is about to stop.
	EarlyHandover katakv.FeatureLevel = 16
)

// Level 17.
const (
	// PeerLogins makes the peer port require the cluster key or a login whenever clients need a password. It also adds
	// the change that gives a key to a cluster without users.
	PeerLogins katakv.FeatureLevel = 17
	// DeepScriptResults lets any script return tables that are nested as deeply as replies may be. An older leader
	// would get another reply when it executes a prepared participant again.
	DeepScriptResults katakv.FeatureLevel = 17
	// LenientBloomOptions lets BF.RESERVE ignore unknown words, and BF.INSERT recognize options by their first letters.
	// An older leader would reject such a command, also when it executes a prepared participant again.
	LenientBloomOptions katakv.FeatureLevel = 17
	// NoScriptLastSave rejects LASTSAVE in scripts, where it returned the present time. An older leader would get
	// another reply when it executes a prepared participant again.
	NoScriptLastSave katakv.FeatureLevel = 17
)
