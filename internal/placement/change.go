package placement

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
)

// ErrNoChange is returned for a change that would leave the map as it is. Nothing is recorded, and the epoch stays.
var ErrNoChange = errors.New("no change")

// Change is one step from a map to the next. Exactly one field is set besides Epoch.
//
// A change may arrive late or twice. If the map already is as the change wants it, [Map.Apply] returns [ErrNoChange].
// To have late ones refused, changes of a shard's replicas name the [Shard.Configured] of the map for which they were
// planned. The repeated removal of a user is refused too, so that only one client is told that it removed the user.
type Change struct {
	// Epoch, if not zero, is the only epoch of the map at which the change may be applied.
	Epoch katakv.Epoch `json:"epoch,omitempty"`

	AddNode      *AddNode      `json:"addNode,omitempty"`
	UpdateNode   *UpdateNode   `json:"updateNode,omitempty"`
	SetNodeState *SetNodeState `json:"setNodeState,omitempty"`
	RemoveNode   *RemoveNode   `json:"removeNode,omitempty"`
	Shrink       *Shrink       `json:"shrink,omitempty"`

	BeginMove   *BeginMove   `json:"beginMove,omitempty"`
	PromoteMove *PromoteMove `json:"promoteMove,omitempty"`
	CancelMove  *CancelMove  `json:"cancelMove,omitempty"`
	FinishMove  *FinishMove  `json:"finishMove,omitempty"`

	SplitShard  *SplitShard  `json:"splitShard,omitempty"`
	FinishSplit *FinishSplit `json:"finishSplit,omitempty"`
	SplitShards *SplitShards `json:"splitShards,omitempty"`

	SetLeader   *SetLeader   `json:"setLeader,omitempty"`
	SetReplicas *SetReplicas `json:"setReplicas,omitempty"`

	SetMaster          *SetMaster          `json:"setMaster,omitempty"`
	SetPreferred       *SetPreferred       `json:"setPreferred,omitempty"`
	SetLeaderPlacement *SetLeaderPlacement `json:"setLeaderPlacement,omitempty"`

	RecordAudit *RecordAudit `json:"recordAudit,omitempty"`

	SetHold       *SetHold       `json:"setHold,omitempty"`
	SetDeadAfter  *SetDeadAfter  `json:"setDeadAfter,omitempty"`
	SetAuditEvery *SetAuditEvery `json:"setAuditEvery,omitempty"`
	SetAutoSplit  *SetAutoSplit  `json:"setAutoSplit,omitempty"`
	SetSplitBytes *SetSplitBytes `json:"setSplitBytes,omitempty"`
	SetMoves      *SetMoves      `json:"setMoves,omitempty"`

	SetPlainDatabase0 *SetPlainDatabase0 `json:"setPlainDatabase0,omitempty"`
	SetKeyspaceEvents *SetKeyspaceEvents `json:"setKeyspaceEvents,omitempty"`
	SetMaxBytes       *SetMaxBytes       `json:"setMaxBytes,omitempty"`
	SetEviction       *SetEviction       `json:"setEviction,omitempty"`
	SetMaxValueBytes  *SetMaxValueBytes  `json:"setMaxValueBytes,omitempty"`

	SetPipelineOrder    *SetPipelineOrder    `json:"setPipelineOrder,omitempty"`
	SetMultiKeyCommands *SetMultiKeyCommands `json:"setMultiKeyCommands,omitempty"`
	SetSearchDialect    *SetSearchDialect    `json:"setSearchDialect,omitempty"`

	SetBloomErrorRate   *SetBloomErrorRate   `json:"setBloomErrorRate,omitempty"`
	SetBloomInitialSize *SetBloomInitialSize `json:"setBloomInitialSize,omitempty"`
	SetBloomExpansion   *SetBloomExpansion   `json:"setBloomExpansion,omitempty"`

	SetBusyReplyThreshold *SetBusyReplyThreshold `json:"setBusyReplyThreshold,omitempty"`
	SetScriptTimeout      *SetScriptTimeout      `json:"setScriptTimeout,omitempty"`

	SetArchive      *SetArchive      `json:"setArchive,omitempty"`
	SetArchiveKeep  *SetArchiveKeep  `json:"setArchiveKeep,omitempty"`
	SetHistoryBytes *SetHistoryBytes `json:"setHistoryBytes,omitempty"`
	SetFeed         *SetFeed         `json:"setFeed,omitempty"`
	SetReadOnly     *SetReadOnly     `json:"setReadOnly,omitempty"`
	SetFeedStreams  *SetFeedStreams  `json:"setFeedStreams,omitempty"`
	SetFollow       *SetFollow       `json:"setFollow,omitempty"`

	ChangeUsers *ChangeUsers `json:"changeUsers,omitempty"`

	Batch *Batch `json:"batch,omitempty"`

	RaiseFeatureLevel  *RaiseFeatureLevel  `json:"raiseFeatureLevel,omitempty"`
	SetMaxFeatureLevel *SetMaxFeatureLevel `json:"setMaxFeatureLevel,omitempty"`
}

// step is the behavior of a field of a [Change]; see stepOf.
type step interface {
	// apply returns a new map, still with the old epoch. It shares with m whatever it does not change.
	apply(m *Map) (*Map, error)
	// String says what the step does, as in "remove node n3".
	String() string
}

// Apply returns the map after the change, with the next epoch. m stays as it is; the result shares memory with it. The
// error is [ErrNoChange] or the reason why the change does not fit this map.
func (m *Map) Apply(c Change) (*Map, error) {
	s, err := c.step()
	if err != nil {
		return nil, fmt.Errorf("apply map change: %w", err)
	}
	if c.Epoch != 0 && c.Epoch != m.Epoch {
		return nil, fmt.Errorf("%v: it was planned for epoch %d of the cluster map, which is now at %d: retry",
			s, c.Epoch, m.Epoch)
	}
	next, err := s.apply(m)
	if err != nil {
		return nil, fmt.Errorf("%v: %w", s, err)
	}
	next.Epoch++
	return next, nil
}

// String says what the change does.
func (c Change) String() string {
	s, err := c.step()
	if err != nil {
		return err.Error()
	}
	return s.String()
}

// step returns the one operation that the change holds, or an error unless exactly one pointer field is set. It uses
// reflection, so that a new kind of change needs only a new field.
func (c Change) step() (step, error) {
	var steps []step
	fields := reflect.ValueOf(c)
	for i := range fields.NumField() {
		if field := fields.Field(i); field.Kind() == reflect.Pointer && !field.IsNil() {
			steps = append(steps, stepOf(field.Interface()))
		}
	}
	if len(steps) != 1 {
		return nil, fmt.Errorf("it holds %d steps, want 1", len(steps))
	}
	return steps[0], nil
}

// The steps below only store a value: their rows in [SettingTable] apply and describe them. The tags besides json are
// for the OpenAPI description.

// SetDeadAfter sets how long a node may be silent before it is declared dead.
type SetDeadAfter struct {
	DeadAfter time.Duration `json:"deadAfter"`
}

// SetAuditEvery sets the time within which the replicas of every shard are compared once.
type SetAuditEvery struct {
	AuditEvery time.Duration `json:"auditEvery"`
}

// SetHold starts or ends a hold: while it lasts no move begins, and no node is declared dead.
type SetHold struct {
	Hold bool `json:"hold"`
}

// SetAutoSplit turns automatic splits of shards on or off.
type SetAutoSplit struct {
	AutoSplit bool `json:"autoSplit"`
}

// SetSplitBytes sets the size on disk above which a shard is split; zero means the default.
type SetSplitBytes struct {
	SplitBytes int64 `json:"splitBytes"`
}

// SetMoves sets how many moves may be under way at a time; zero means the default.
type SetMoves struct {
	Moves int `json:"moves"`
}

// SetPlainDatabase0 chooses what the plain port shows as database 0. A change may hide keys: the proposer checks that.
type SetPlainDatabase0 struct {
	Database PlainDatabase0 `json:"database"`
}

// SetLeaderPlacement changes [Settings.LeaderPlacement].
type SetLeaderPlacement struct {
	Placement LeaderPlacement `json:"placement"`
}

// SetPipelineOrder changes [Settings.PipelineOrder].
type SetPipelineOrder struct {
	Order PipelineOrder `json:"order"`
}

// SetMultiKeyCommands changes [Settings.MultiKeyCommands].
type SetMultiKeyCommands struct {
	Commands MultiKeyCommands `json:"commands"`
}

// SetSearchDialect changes [Settings.SearchDefaultDialect].
type SetSearchDialect struct {
	Dialect SearchDialect `json:"dialect" minimum:"1" maximum:"4"`
}

// SetBloomErrorRate changes [Settings.BloomErrorRate].
type SetBloomErrorRate struct {
	Rate BloomErrorRate `json:"rate"`
}

// SetBloomInitialSize changes [Settings.BloomInitialSize].
type SetBloomInitialSize struct {
	Capacity BloomInitialSize `json:"capacity"`
}

// SetBloomExpansion changes [Settings.BloomExpansion].
type SetBloomExpansion struct {
	Factor BloomExpansion `json:"factor" minimum:"-1"`
}

// SetScriptTimeout changes [Settings.ScriptTimeLimit].
type SetScriptTimeout struct {
	Timeout time.Duration `json:"timeout" doc:"From 10 ms to 1 hour."`
}

// SetKeyspaceEvents chooses the keyspace events to which clients may subscribe.
type SetKeyspaceEvents struct {
	Events keyevent.Classes `json:"events"`
}

// SetMaxValueBytes raises the limit on the size of a value. It lowers only the default: stored values may be as large
// as the current limit, and above a lower one clients could neither modify them nor write them back after a DUMP.
type SetMaxValueBytes struct {
	MaxValueBytes int `json:"maxValueBytes" doc:"Up to 64 MiB. Only 64 MiB can be lowered, to 8 MiB or more."`
}

// SetArchive chooses where changes and copies of all shards are archived; empty: nowhere.
type SetArchive struct {
	Archive string `json:"archive" doc:"A URL without secrets; empty: none."`
}

// SetArchiveKeep sets the archive's retention for point-in-time recovery; zero: unlimited.
type SetArchiveKeep struct {
	ArchiveKeep time.Duration `json:"archiveKeep" doc:"0: for ever."`
}

// SetFeed enables or disables the change feed (CDC), which applications and standbys read.
type SetFeed struct {
	Feed bool `json:"feed"`
}

// SetFeedStreams chooses the Redis streams to which the cluster writes changes of keys; empty: none. The proposer
// checks the text and that the keys are free.
type SetFeedStreams struct {
	FeedStreams string `json:"feedStreams"`
}

// SetHistoryBytes sets how much of its history a shard keeps for readers that fall behind; zero means the default.
type SetHistoryBytes struct {
	HistoryBytes int64 `json:"historyBytes" doc:"0: the default."`
}

// SetMaxFeatureLevel sets a limit above which the feature level does not rise; zero means no limit.
type SetMaxFeatureLevel struct {
	Level katakv.FeatureLevel `json:"level" doc:"0: no limit."`
}
