package standby

import (
	"errors"
)

// ErrInconsistent refuses the promotion of a standby whose data is not that of one instant of the primary.
var ErrInconsistent = errors.New("the standby is in the middle of a base copy, so keys are missing or differ in age")

// Promote ends replication over a link. It applies the rest of a committed cut, drops the other staged changes, and
// lets the shards delete expired data again. When it returns nil, no applier can change a key any more, and the cluster
// may accept writes. The returned state says which instant of the primary the data equals.
//
// Without force, it returns [ErrInconsistent] if there is no such instant, and replication continues. Repeat it after
// any other error. The link may be taken from the cluster map before or after its setting follow is cleared.
func Promote(c Cluster, link Link, force bool) (State, error) {
	for {
		a := NewApplier(c, link, Origin{})
		if err := a.promote(force); !errors.Is(err, errLostRace) {
			return a.state, err
		}
	}
}

// errLostRace means that an applier has written the state during a promotion, which then starts again.
var errLostRace = errors.New("the state has changed")

func (a *Applier) promote(force bool) (err error) {
	s := &a.state
	if *s, err = ReadState(a.cluster); err != nil {
		return err
	}
	if !force && !s.Continues(a.link) {
		return ErrInconsistent
	}
	if a.link.Follow == "" && s.Continues(a.link) {
		a.link.Follow = s.Link.Follow
	}
	if err := s.adopt(a.link, &a.origin); err != nil {
		return err
	}
	if err = a.finish(); errors.Is(err, errDiverged) {
		s.diverge()
		err = nil
	}
	switch {
	case err != nil:
	case !force && s.Instant.IsZero():
		return ErrInconsistent
	default:
		s.Promoted, s.Held, s.Problem = true, false, ""
		err = a.markShards(true)
	}
	if errors.Is(err, ErrSuperseded) {
		return errLostRace
	}
	return err
}

// Hold makes the shards of a cluster that is no standby keep their expired data, so that its keys stop changing once it
// is read-only. [Release] undoes that.
func Hold(c Cluster) error { return markIdle(c, false) }

// Release lets the shards of a cluster that is no standby delete expired data again, after [Hold].
func Release(c Cluster) error { return markIdle(c, true) }

func markIdle(c Cluster, release bool) (err error) {
	if c.Map().Settings.Follow != "" {
		return errors.New("the cluster is a standby")
	}
	a := NewApplier(c, Link{}, Origin{})
	if a.state, err = ReadState(c); err != nil {
		return err
	}
	return a.markShards(release)
}
