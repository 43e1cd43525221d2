package placement

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/katakv/katakv"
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

// step is implemented by every field of a [Change].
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
			steps = append(steps, field.Interface().(step))
		}
	}
	if len(steps) != 1 {
		return nil, fmt.Errorf("it holds %d steps, want 1", len(steps))
	}
	return steps[0], nil
}
