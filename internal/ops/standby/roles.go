package standby

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
)

// The paths of the HTTP port that change a cluster's role, and the one that returns its [Role].
const (
	RolePath    = "/v1/replication"
	PromotePath = "/v1/replication/promote"
	DemotePath  = "/v1/replication/demote"
	FreezePath  = "/v1/replication/freeze"
)

// Role describes a cluster's role in replication.
type Role struct {
	Cluster katakv.ClusterID `json:"cluster,string"`
	// Follow is the setting of a standby. Promoted is set once its last period as a standby has ended.
	Follow   string `json:"follow,omitempty"`
	Promoted bool   `json:"promoted,omitempty"`
	// Primary is the cluster that it replicates or was promoted from.
	Primary    katakv.ClusterID `json:"primary,string,omitempty"`
	PrimaryURL string           `json:"primaryURL,omitempty"`
	// PrimaryNodes are the plain ports that were last learned from it.
	PrimaryNodes []string `json:"primaryNodes,omitempty"`
	Point
	Problem string `json:"problem,omitempty"`
	LeftOut string `json:"leftOut,omitempty"`
	// Applied and CatalogEpoch say what the standby has of the primary. Applied is nil while changes are staged.
	Applied      Cursors      `json:"applied,omitempty"`
	CatalogEpoch katakv.Epoch `json:"catalogEpoch,omitempty"`
	Handover     *Handover    `json:"handover,omitempty"`
	// Users came from the primary, and OwnUsers were kept instead of the primary's.
	Users    []string `json:"users,omitempty"`
	OwnUsers []string `json:"ownUsers,omitempty"`
	// ReplacedLimits is set only in the answer to the promotion that has replaced them.
	ReplacedLimits []ReplacedLimit `json:"replacedLimits,omitempty"`
}

// Frozen describes a primary whose keys no longer change.
type Frozen struct {
	Cluster katakv.ClusterID `json:"cluster,string"`
	// Freeze identifies this period without changes.
	Freeze  uint64       `json:"freeze"`
	Cursors Cursors      `json:"cursors"`
	Epoch   katakv.Epoch `json:"epoch"`
}

// Handover says where the history of a promoted standby continues the data of its frozen primary.
type Handover struct {
	Freeze  uint64      `json:"freeze"`
	Cursors Cursors     `json:"cursors"`
	Instant time.Time   `json:"instant"`
	Streams []ownStream `json:"streams,omitempty"`
}

// Promotion is the request of [PromotePath].
type Promotion struct {
	// Force promotes a standby whose data is not that of one instant.
	Force bool `json:"force,omitempty"`
	// From is set in a switchover. The standby must have all of that primary's data.
	From *Frozen `json:"from,omitempty"`
}

// Demotion is the request of [DemotePath].
type Demotion struct {
	// Follow is the URL of the new primary.
	Follow string `json:"follow"`
	// Force accepts a primary that was not promoted from this cluster.
	Force bool `json:"force,omitempty"`
	// Lossless refuses to replace the cluster's data by a base copy.
	Lossless bool `json:"lossless,omitempty"`
	// Check changes nothing. It checks that the cluster could replicate the other one, which may still be its standby.
	Check bool `json:"check,omitempty"`
}

// Demoted is the answer of [DemotePath].
type Demoted struct {
	// Primary is the role of the other cluster.
	Primary Role `json:"primary"`
	// Already is set if the cluster was its standby before, and BaseCopy if the cluster's data is now being replaced.
	Already  bool `json:"already,omitempty"`
	BaseCopy bool `json:"baseCopy,omitempty"`
}

// Role describes the cluster's role and replication progress, for the admin API and for role changes. link is the
// cluster's current replication settings. If the state is from before a recovery, or from an earlier period as a
// standby, its progress does not apply and is left out.
func (s *State) Role(link Link) Role {
	r := Role{Cluster: link.By, Follow: link.Follow}
	if s.Link.By != link.By || link.Follow != "" && !s.Continues(link) {
		return r
	}
	r.Promoted, r.Primary, r.Point, r.Problem, r.LeftOut = s.Promoted, s.Primary, s.Point, s.Problem, s.LeftOut
	r.CatalogEpoch, r.Users, r.OwnUsers, r.Handover = s.Catalog.Epoch, s.Catalog.Users, s.Catalog.Own, s.Handover
	r.PrimaryURL, r.PrimaryNodes = s.Link.Follow, s.Nodes
	if s.Staging.empty() && !s.Promoted && !s.Instant.IsZero() {
		r.Applied = s.Cursors
	}
	return r
}

// CaughtUpWith reports whether a standby has caught up with a frozen primary, so that a switchover loses nothing. It
// must have applied each shard's log up to the freeze, and the primary's users and settings. If it reports data that it
// cannot replicate (LeftOut), users and settings are not awaited.
func (r *Role) CaughtUpWith(f *Frozen) bool {
	lacks := func(wanted Cursor) bool {
		return !slices.ContainsFunc(r.Applied, func(c Cursor) bool {
			return c.Shard == wanted.Shard && !c.Lost && c.Next >= wanted.Next
		})
	}
	return r.Primary == f.Cluster && len(f.Cursors) > 0 && !slices.ContainsFunc(f.Cursors, lacks) &&
		(r.CatalogEpoch >= f.Epoch || r.LeftOut != "")
}

// ReadRole returns the role of a cluster.
func ReadRole(c Cluster) (Role, error) {
	s, err := ReadState(c)
	return s.Role(LinkOf(c.Map())), err
}

func refuse(format string, args ...any) error {
	return katakv.Errorf(katakv.CodeInvalid, format, args...)
}
