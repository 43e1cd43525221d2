package standby

import "errors"

// ErrInconsistent refuses the promotion of a standby whose data is not that of one instant of the primary.
var ErrInconsistent = errors.New("the standby has no consistent snapshot: a base copy is incomplete")

var errBehind = errors.New("the standby has not applied all changes of the frozen primary")

// Promote ends replication over a link. It applies the rest of a committed cut, drops the other staged changes, and
// lets the shards delete expired data again. When it returns nil, no applier can change a key any more, and the cluster
// may accept writes. The returned state says which instant of the primary the data equals.
//
// Without force, it returns [ErrInconsistent] if there is no such instant, and replication continues. Repeat it after
// any other error. The link may be taken from the cluster map before or after its setting follow is cleared.
func Promote(c Cluster, link Link, force bool) (State, error) { return promote(c, link, force, nil) }

// promote is [Promote], and also stores handover, unless that is nil. It starts again with a fresh state whenever it
// loses a compare-and-swap to a node that is still replicating.
func promote(c Cluster, link Link, force bool, handover *Handover) (State, error) {
	for {
		a := NewApplier(c, link, Origin{})
		if err := a.promote(force, handover); !errors.Is(err, errLostRace) {
			return a.state, err
		}
	}
}

// errLostRace means that an applier has written the state during a promotion, which then starts again.
var errLostRace = errors.New("the state has changed")

// promote makes one attempt to end replication on a standby: it completes a committed cut, marks the state as promoted,
// and enables expiry. Without force it refuses data that is no consistent snapshot of the primary. It returns
// errLostRace if another applier has written the state meanwhile.
func (a *Applier) promote(force bool, handover *Handover) (err error) {
	s := &a.state
	if *s, err = ReadState(a.cluster); err != nil {
		return err
	}
	if !force && !s.Continues(a.link) {
		return ErrInconsistent
	}
	// The setting follow may be cleared already. Keep the primary's URL in the state, for reports of the role.
	if a.link.Follow == "" && s.Continues(a.link) {
		a.link.Follow = s.Link.Follow
	}
	if err := s.adopt(a.link, &a.origin); err != nil {
		return err
	}
	// Some shards may have applied their steps of a committed cut, and steps cannot be undone. So the only consistent
	// state within reach is the end of that cut.
	if err = a.finish(); errors.Is(err, errDiverged) {
		s.diverge()
		err = nil
	}
	switch {
	case err != nil:
	case !force && s.Instant.IsZero():
		return ErrInconsistent
	default:
		if !s.Promoted {
			s.Handover = handover
		}
		s.Promoted, s.ExpiryOff, s.Problem, s.Freeze, s.Next = true, false, "", 0, nil
		// This stores the state, which fails every other applier's next compare-and-swap. It then moves each shard's
		// position above all batches, so that their requests still in flight are ignored.
		err = a.markShards(true)
	}
	if errors.Is(err, ErrSuperseded) {
		return errLostRace
	}
	return err
}
