package feature

import "github.com/katakv/katakv"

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
	// RecordedReceivers stores the replies to PUBLISH in the scripts of a prepared participant, instead of answering 1.
	// An older leader could not decode the participant.
	RecordedReceivers katakv.FeatureLevel = 17
	// ResumedSnapshots lets the sender of a Raft snapshot ask for the receiver's position, and continue there.
	ResumedSnapshots katakv.FeatureLevel = 17
	// NewPrimaryURL lets an operator change the URL of a standby that has data. An older node would forget which
	// cluster that data is from, and replace it with a base copy of whichever answers.
	NewPrimaryURL katakv.FeatureLevel = 17
	// MeasuredPlacement places replicas by the sizes of shards and disks, and records the reason of a move in the map.
	// An older node reports no disk, and its controller would move the replicas back.
	MeasuredPlacement katakv.FeatureLevel = 17
	// MarkedKeyEvents tells keyspace events from other messages between nodes, so that a cluster port delivers only
	// those of its own node. An older node would drop them.
	MarkedKeyEvents katakv.FeatureLevel = 17
	// PinnedLeaders lets the cluster map record the leader that an operator has chosen for a shard.
	PinnedLeaders katakv.FeatureLevel = 17
	// SnapshotReads lets a listing pin the states of several shards, and read them as one snapshot. It also lets a
	// search check that it sees no part of a transaction.
	SnapshotReads katakv.FeatureLevel = 17
	// KeyRanges lets a listing have bounds, key order and JSON documents, and adds the deletion of a range.
	KeyRanges katakv.FeatureLevel = 17
	// WaitTickets lets a node hold the places of its blocked clients at the leaders of their keys.
	WaitTickets katakv.FeatureLevel = 17
	// Rollbacks lets a transaction roll back if one of its commands fails. An older node could decode neither such a
	// transaction nor its error.
	Rollbacks katakv.FeatureLevel = 17
	// ValueConditions lets the condition of a write compare the key's value. An older leader would reject it.
	ValueConditions katakv.FeatureLevel = 17
	// LimitedPrepares lets a prepare ask its leader to report only the size of large replies.
	LimitedPrepares katakv.FeatureLevel = 17
	// LateUnpacking keeps a collection that was written whole packed for its first changes. An older leader would draw
	// other members when it executes a prepared participant again.
	LateUnpacking katakv.FeatureLevel = 17
)
