package link

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

var keyCopyKey = []byte("state")

// keyCopyState is the progress that releases up to 0.9.0 have stored in a standby before it applied key patches. They
// copied each changed key whole while either cluster was below feature level 11. It is only read.
type keyCopyState struct {
	standby.Link
	// Until is by the standby's clock: all earlier writes of the primary are here. Zero: keys were still being copied.
	Until   time.Time       `json:"until,omitzero"`
	Problem string          `json:"problem,omitempty"`
	Import  keyCopyProgress `json:"import"`
}

// keyCopyProgress says what the keys were copied from.
type keyCopyProgress struct {
	// Positions has the one position in the primary's change feed.
	Positions map[string]struct {
		History string `json:"history"`
	} `json:"positions"`
	// Processes is empty until the first key may have been copied.
	Processes map[string]string `json:"processes"`
	// Stopped is set if the primary's identity has changed.
	Stopped string `json:"stopped"`
}

// readKeyCopy returns what holds of the stored state under the replication settings link.
func (r *Replicator) readKeyCopy(ctx context.Context, link standby.Link) (s keyCopyState, err error) {
	op := command.New("get", keyCopyKey)
	op.DB = slot.Followed
	reply := r.Cluster(ctx).Ask([]command.Operation{op})[0]
	if reply.Err != nil {
		return s, reply.Err
	}
	if reply.Kind == command.ReplyBulk {
		err = json.Unmarshal(reply.Bulk, &s)
	}
	return s.adopt(link), err
}

func (s *keyCopyState) started() bool { return len(s.Import.Processes) > 0 }

// adopt returns what holds of the state under the replication settings link. A new primary or a new period as a standby
// starts from nothing. A resync accepts whichever cluster answers now. After 'katakv recover', which may have lost
// writes, only the primary's identity holds.
func (s *keyCopyState) adopt(link standby.Link) keyCopyState {
	next := keyCopyState{Link: link}
	switch {
	case s.Link == link:
		return *s
	case s.Follow != link.Follow || s.Since != link.Since: // clients may have written here: their keys must stay
	case link.Resync > s.Resync:
		next.Import.Processes = s.Import.Processes
	default: // after 'katakv recover'
		next.Import = s.Import
	}
	return next
}

// origin converts the state into the starting point of replication. Copied keys have other subkey names than the
// primary's, so all cursors are marked as lost, which forces a base copy. The cursors and the cluster id still ensure
// that this copy comes from the same primary, and that the primary was not rolled back. The standby's existing users
// count as its own, so that its clients keep their credentials.
func (s *keyCopyState) origin(m *placement.Map) (o standby.Origin) {
	if !s.started() {
		return o
	}
	o.OwnUsers = []string{katakv.DefaultUser}
	for i := range m.Users {
		o.OwnUsers = append(o.OwnUsers, m.Users[i].Name)
	}
	for _, stored := range s.Import.Positions { // there is one
		if position, cluster, ok := session.ParsePosition(stored.History); ok {
			o.Primary = cluster
			for _, shard := range slices.Sorted(maps.Keys(position)) {
				place := position[shard]
				o.Cursors = append(o.Cursors,
					standby.Cursor{Shard: shard, Next: place.Next, Timeline: place.Timeline, Lost: true})
			}
		}
	}
	return o
}
