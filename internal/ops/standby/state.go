package standby

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// Cluster is the standby cluster, as one of its nodes reaches it.
type Cluster interface {
	// Ask executes operations, all at once, and returns their replies in order. Reads are strong. A write that is
	// answered with an error may still take effect, at any later time.
	Ask(operations []command.Operation) []command.Reply
	// Map returns the cluster map.
	Map() *placement.Map
	// CurrentMap returns the cluster map with all committed changes.
	CurrentMap() (*placement.Map, error)
	// Change changes the cluster map.
	Change(c placement.Change) error
}

// Link is what the standby's cluster map says about its primary.
type Link struct {
	Follow string       `json:"follow"`
	Since  katakv.Epoch `json:"since"`
	// By is the standby itself. 'katakv recover' makes another cluster, which may lack some of the last writes.
	By katakv.ClusterID `json:"by"`
	// Resync is the epoch at which an operator last accepted a primary whose identity had changed.
	Resync katakv.Epoch `json:"resync,omitempty"`
}

// LinkOf returns the link in a cluster map. Its Follow is empty unless the cluster is a standby.
func LinkOf(m *placement.Map) Link {
	s := &m.Settings
	return Link{Follow: s.Follow, Since: s.FollowSince, By: m.Cluster, Resync: s.FollowResync}
}

// Origin is what a standby already has when replication over a link starts. The zero value stands for nothing.
type Origin struct {
	Primary katakv.ClusterID `json:"primary,string"`
	Cursors Cursors          `json:"cursors,omitempty"`
	// Instant is set if the standby has exactly the primary's data at the cursors.
	Instant time.Time `json:"instant,omitzero"`
	// Streams are the keys that differ nevertheless.
	Streams []ownStream `json:"streams,omitempty"`
	// OwnUsers are users of the standby that the primary's do not replace. PrimaryUsers are those that count as copied:
	// they are deleted if the primary lacks them.
	OwnUsers     []string `json:"ownUsers,omitempty"`
	PrimaryUsers []string `json:"primaryUsers,omitempty"`
}

// State is the progress of replication. It is stored in the standby, so that any of its nodes can continue.
type State struct {
	// Version counts the writes of the state.
	Version uint64 `json:"version"`
	Link    Link   `json:"link"`
	// Primary is the cluster whose data the standby has; zero: none yet.
	Primary katakv.ClusterID `json:"primary,string,omitempty"`
	// Nodes are plain ports that Primary has advertised. They are used besides those in the link's URL.
	Nodes []string `json:"nodes,omitempty"`
	// Cursors are those after the last staged batch.
	Cursors Cursors `json:"cursors,omitempty"`
	Staging staging `json:"staging"`
	// Commit is set while the staged batches are being applied.
	Commit *Point `json:"commit,omitempty"`
	// Point is the cut that was last applied. It is zero while the data is not consistent, as during a base copy.
	Point
	// ExpiryOff is set once expiry is disabled on all shards. Promoted ends replication for this Link.Since.
	ExpiryOff bool `json:"held,omitempty"`
	Promoted  bool `json:"promoted,omitempty"`
	// Handover is set if a switchover has promoted the cluster. Freeze is [Frozen.Freeze] while it is a frozen primary.
	Handover *Handover `json:"handover,omitempty"`
	Freeze   uint64    `json:"freeze,omitempty"`
	// Next is set while the cluster is being demoted.
	Next *nextLink `json:"next,omitempty"`

	Catalog appliedCatalog `json:"catalog,omitzero"`
	// Streams are the keys whose values are not the primary's.
	Streams []ownStream `json:"streams,omitempty"`
	// CodeMissing is set if changes of scripts and functions were left out.
	CodeMissing bool `json:"codeMissing,omitempty"`
	// LeftOut says what is not replicated, and why.
	LeftOut string `json:"leftOut,omitempty"`
	// Problem is why replication is interrupted. Stopped is why it waits for an operator's decision.
	Problem string `json:"problem,omitempty"`
	Stopped string `json:"stopped,omitempty"`
}

// Point is the time of a cut.
type Point struct {
	// Instant is by the primary's clock.
	Instant time.Time `json:"instant,omitzero"`
	// Until is by the standby's clock: the cut has all writes that were acknowledged before it.
	Until time.Time `json:"until,omitzero"`
}

// The keys in the database slot.Followed, besides those of staged chunks.
var (
	stateKey   = []byte("replication")
	versionKey = []byte("replication:version")
	fenceKey   = []byte("replication:fence")
)

func get(key []byte) command.Operation {
	op := command.New("get", key)
	op.DB = slot.Followed
	return op
}

// read returns a string of the internal database, or nil.
func read(c Cluster, key []byte) ([]byte, error) {
	reply := c.Ask([]command.Operation{get(key)})[0]
	if reply.Err != nil {
		return nil, fmt.Errorf("read the standby's replication state: %w", reply.Err)
	}
	return reply.Bulk, nil
}

// ReadState returns the stored state, or the zero value if there is none. It may belong to an earlier link.
func ReadState(c Cluster) (s State, err error) {
	data, err := read(c, stateKey)
	if err == nil && data != nil {
		err = json.Unmarshal(data, &s)
	}
	return s, err
}

// ErrSuperseded means that another node has written the state, or that the cluster map has changed.
var ErrSuperseded = errors.New("another node of the standby has taken over replication")

// store atomically writes the replication state, the read fence that follows from it, and any further records to the
// standby's internal database. The write is a compare-and-swap on the state's version: if another applier or a
// promotion has written the state since it was read, store returns [ErrSuperseded]. After any error the state must be
// read again.
func (s *State) store(c Cluster, records ...internode.StandbyRecord) error {
	guard := internode.StandbyRecord{Key: versionKey}
	if s.Version > 0 {
		guard.Value = strconv.AppendUint(nil, s.Version, 10)
	}
	s.Version++
	data, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encode the replication state: %w", err)
	}
	reply := c.Ask([]command.Operation{internode.StandbyStore(guard, append(records,
		internode.StandbyRecord{Key: versionKey, Value: strconv.AppendUint(nil, s.Version, 10)},
		internode.StandbyRecord{Key: stateKey, Value: data},
		internode.StandbyRecord{Key: fenceKey, Value: []byte(s.fence())},
	))})[0]
	switch {
	case reply.Err != nil:
		return fmt.Errorf("store the standby's replication state: %w", reply.Err)
	case reply.Int != 1:
		return ErrSuperseded
	}
	return nil
}

// Continues reports whether the state belongs to the same period as a standby, and the same primary, as a link. A new
// URL names the same primary, unless a demotion has set it.
func (s *State) Continues(link Link) bool {
	isNewURL := link.Follow != "" && s.Link.Follow != link.Follow
	isDemotion := isNewURL && !s.Promoted && s.Next != nil && s.Next.Follow == link.Follow
	return s.Version > 0 && s.Link.Since == link.Since && !isDemotion
}

// adopt converts the stored replication state for link, the replication settings in the caller's cluster map. If link
// is older than the state's, it returns [ErrSuperseded]. For a new primary or a new period as a standby, the progress
// restarts from origin, or from the origin that a demotion has stored. Otherwise the progress is kept, except after a
// recovery or a resync.
func (s *State) adopt(link Link, origin *Origin) error {
	switch was := s.Link; {
	case was.By == link.By && (link.Since < was.Since || link.Resync < was.Resync):
		return ErrSuperseded
	case s.Promoted && s.Continues(link):
		return nil
	case !s.Continues(link): // clients may have written to this cluster, so the old cursors are invalid
		if s.Next != nil && s.Next.Follow == link.Follow {
			origin = &s.Next.Origin
		}
		*s = State{
			Version: s.Version, Staging: s.Staging, Primary: origin.Primary, Cursors: origin.Cursors,
			Point: Point{Instant: origin.Instant, Until: origin.Instant}, Streams: origin.Streams,
			Catalog: appliedCatalog{Own: origin.OwnUsers, Users: origin.PrimaryUsers},
		}
		s.Staging.drop()
	default:
		// 'katakv recover' has given the standby a new id. Any shard may have lost writes, also the one that disabled
		// expiry.
		if link.By != was.By {
			s.ExpiryOff = false
			s.diverge()
		}
		// An operator has accepted the changed primary: forget the old identity, and copy everything again.
		if link.Resync > was.Resync {
			s.Primary, s.Cursors, s.Stopped, s.Problem, s.Catalog.Epoch = 0, nil, "", "", 0
			s.Nodes = nil
		}
		// A new URL may be meant to avoid the learned addresses, or to correct one that has led to another cluster.
		if link.Follow != "" && link.Follow != was.Follow {
			s.Nodes = nil
			if s.Stopped == errOtherCluster.Text {
				s.Stopped, s.Problem = "", ""
			}
		}
	}
	s.Link = link
	return nil
}

// diverge records that the data no longer follows from the cursors: all slots need a base copy.
func (s *State) diverge() {
	s.Cursors, s.Commit, s.Point = s.Cursors.markLost(everyCursor), nil, Point{}
	s.Staging.drop()
}
