package standby

// A switchover needs no base copy, because both clusters have the same data at one point:
//
//	primary    Freeze           no key changes any more, not even by expiry
//	standby    HandOver         has everything; records its own cursors, and is promoted
//	primary    PrepareDemotion  replicates from those cursors, unless Thaw was called in between
//
// Each step may be repeated. At no time do both clusters accept writes.

// Freeze makes a primary that is closed for writes keep its expired data, too. source is the same cluster.
func Freeze(c Cluster, source Source) (Frozen, error) {
	if s := &c.Map().Settings; s.Follow != "" || !s.ReadOnly {
		return Frozen{}, refuse("only a read-only primary can be frozen: run 'katakv set read-only=true' first")
	}
	a, err := idleApplier(c)
	if err != nil {
		return Frozen{}, err
	}
	if a.state.Freeze == 0 {
		a.state.Freeze = a.state.Version + 1
	}
	if err := a.markShards(false); err != nil {
		return Frozen{}, err
	}
	cursors, _, err := cursorsAt(source)
	return Frozen{Cluster: c.Map().Cluster, Freeze: a.state.Freeze, Cursors: cursors, Epoch: c.Map().Epoch}, err
}

// Thaw undoes [Freeze] and [PrepareDemotion], if they were called. It must succeed before a primary accepts writes.
func Thaw(c Cluster) error {
	a, err := idleApplier(c)
	if err != nil || a.state.Freeze == 0 && a.state.Next == nil {
		return err
	}
	a.state.Freeze, a.state.Next = a.state.Version+1, nil // no handover matches it, should this fail halfway
	if err := a.markShards(true); err != nil {
		return err
	}
	a.state.Freeze = 0
	return a.state.store(c)
}

// idleApplier returns an applier with the stored state, whichever link that belongs to.
func idleApplier(c Cluster) (a *Applier, err error) {
	a = NewApplier(c, Link{}, Origin{})
	a.state, err = ReadState(c)
	return a, err
}

// HandOver is [Promote] for a standby that has everything of a frozen primary. source is the standby itself.
func HandOver(c Cluster, source Source, link Link, from *Frozen) (State, error) {
	s, err := ReadState(c)
	switch role := s.Role(link); {
	case err != nil:
		return s, err
	case role.Promoted:
		return Promote(c, link, false)
	case !role.Has(from):
		return s, errBehind
	}
	cursors, cut, err := cursorsAt(source)
	if err != nil {
		return s, err
	}
	handover := Handover{Freeze: from.Freeze, Cursors: cursors, Instant: cut.Time, Streams: ownStreams(c.Map())}
	return promote(c, link, false, &handover)
}

// nextLink is where replication starts once the cluster map names a primary.
type nextLink struct {
	Follow string `json:"follow"`
	Origin Origin `json:"origin"`
}

// CheckDemotion returns an error unless a cluster with the role own may replicate another one.
func CheckDemotion(d Demotion, own, other *Role) error {
	switch {
	case other.Cluster == own.Cluster:
		return refuse("a cluster cannot follow itself: name the plain ports of the new primary, " +
			"and send the command to the old one")
	case d.Check:
		return nil
	case other.Follow != "" && other.Primary == own.Cluster:
		return refuse("the other cluster is still the standby of this one: use 'katakv switchover'")
	case !d.Force && (!other.Promoted || other.Primary != own.Cluster):
		return refuse("the other cluster was not promoted from this one. Check both addresses; " +
			"--force replaces all data of this cluster anyway")
	}
	return nil
}

// PrepareDemotion stores where replication from a new primary will start, and reports whether it needs a base copy.
func PrepareDemotion(c Cluster, d Demotion, primary *Role) (baseCopy bool, err error) {
	s, err := ReadState(c)
	if err != nil {
		return false, err
	}
	origin, succeeds := Origin{Primary: primary.Cluster}, primary.Primary == c.Map().Cluster
	if succeeds {
		origin.OwnUsers, origin.PrimaryUsers = primary.OwnUsers, primary.Users
	}
	if h := primary.Handover; succeeds && h != nil && s.Freeze != 0 && h.Freeze == s.Freeze {
		origin.Cursors, origin.Instant, origin.Streams = h.Cursors, h.Instant, h.Streams
	} else if d.Lossless {
		return true, refuse("the old primary may have writes that the new one lacks: "+
			"back it up if you need them, then run 'katakv demote %s' there", d.Follow)
	}
	s.Next = &nextLink{Follow: d.Follow, Origin: origin}
	return origin.Cursors == nil, s.store(c)
}
