package standby

// A switchover needs no base copy, because both clusters have the same data at one point:
//
//	primary    Freeze           no key changes any more, not even by expiry
//	standby    HandOver         has everything; records its own cursors, and is promoted
//	primary    PrepareDemotion  replicates from those cursors, unless Thaw was called in between
//
// Each step may be repeated. At no time do both clusters accept writes.

// Freeze is the primary's first step in a switchover. The cluster must be read-only already; Freeze also disables
// expiry, so that no key changes at all. It returns the log positions that the standby must reach, and an id of this
// freeze, which later proves that the primary has accepted no write since. source is the same cluster as c.
func Freeze(c Cluster, source Source) (Frozen, error) {
	if s := &c.Map().Settings; s.Follow != "" || !s.ReadOnly {
		return Frozen{}, refuse("only a read-only primary can be frozen: run 'katakv set read-only=true' first")
	}
	a, err := idleApplier(c)
	if err != nil {
		return Frozen{}, err
	}
	// A repeated call keeps the id. The state's version only grows, so no two freezes get the same id.
	if a.state.Freeze == 0 {
		a.state.Freeze = a.state.Version + 1
	}
	// This stores the state with the id, and disables expiry on every shard.
	if err := a.markShards(false); err != nil {
		return Frozen{}, err
	}
	cursors, _, err := cursorsAt(source)
	return Frozen{Cluster: c.Map().Cluster, Freeze: a.state.Freeze, Cursors: cursors, Epoch: c.Map().Epoch}, err
}

// Thaw aborts a switchover on the primary: it undoes [Freeze] and [PrepareDemotion], if they were called, and enables
// expiry again. It must succeed before the primary accepts writes.
func Thaw(c Cluster) error {
	a, err := idleApplier(c)
	if err != nil || a.state.Freeze == 0 && a.state.Next == nil {
		return err
	}
	// The freeze first gets a new id, and is cleared only when all shards expire keys again. If Thaw fails in between,
	// the nonzero id makes a retry repeat the work, and matches no handover, so a demotion cannot skip the base copy.
	a.state.Freeze, a.state.Next = a.state.Version+1, nil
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

// HandOver is [Promote] for a switchover. It fails unless the standby has applied all changes of the frozen primary,
// from. Both clusters then have the same data, so it stores the standby's own log positions with the promotion. The old
// primary replicates from those, without a base copy. source is the standby itself. The call may be repeated.
func HandOver(c Cluster, source Source, link Link, from *Frozen) (State, error) {
	s, err := ReadState(c)
	switch role := s.Role(link); {
	case err != nil:
		return s, err
	case role.Promoted:
		return Promote(c, link, false)
	case !role.CaughtUpWith(from):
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

// CheckDemotion returns an error unless the cluster with the role own may become a standby of the cluster other. A
// demotion can replace all data, so without d.Force the other cluster must have been promoted from this one. d.Check is
// a dry run before a switchover, when the other cluster is still the standby, so it skips the checks of that role.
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

// PrepareDemotion stores, in a former primary, the point from which it will replicate the new primary. After a
// switchover that is the new primary's log positions at its promotion. Otherwise the data must be replaced by a base
// copy, which baseCopy reports and d.Lossless refuses.
func PrepareDemotion(c Cluster, d Demotion, primary *Role) (baseCopy bool, err error) {
	s, err := ReadState(c)
	if err != nil {
		return false, err
	}
	origin, succeeds := Origin{Primary: primary.Cluster}, primary.Primary == c.Map().Cluster
	if succeeds {
		origin.OwnUsers, origin.PrimaryUsers = primary.OwnUsers, primary.Users
	}
	// Equal freeze ids prove that this cluster's keys have not changed since the new primary took over.
	if h := primary.Handover; succeeds && h != nil && s.Freeze != 0 && h.Freeze == s.Freeze {
		origin.Cursors, origin.Instant, origin.Streams = h.Cursors, h.Instant, h.Streams
	} else if d.Lossless {
		return true, refuse("the old primary may have writes that the new one lacks: "+
			"back it up if you need them, then run 'katakv demote %s' there", d.Follow)
	}
	s.Next = &nextLink{Follow: d.Follow, Origin: origin}
	return origin.Cursors == nil, s.store(c)
}
