package standby

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// Catalog is the users and settings that a standby replicates from the cluster map of its primary.
type Catalog struct {
	Epoch         katakv.Epoch            `json:"epoch"`
	Users         []placement.User        `json:"users,omitempty"`
	SearchDialect placement.SearchDialect `json:"searchDefaultDialect,omitempty"`
	catalogSettings
}

// catalogSettings are the settings that applications depend on. The others describe a cluster's hardware and operation.
type catalogSettings struct {
	Limits         placement.DatabaseLimits `json:"limits,omitzero"`
	PlainDatabase0 placement.PlainDatabase0 `json:"plainDatabase0,omitempty"`
	MaxValueBytes  int                      `json:"maxValueBytes,omitempty"`
	Bloom          placement.BloomDefaults  `json:"bloom,omitzero"`
}

// appliedCatalog is what the standby remembers of the last catalog that it has applied.
type appliedCatalog struct {
	Epoch katakv.Epoch `json:"epoch,omitempty"`
	// Users came from the primary. Own are not replaced by the primary's users of the same names.
	Users []string `json:"users,omitempty"`
	Own   []string `json:"own,omitempty"`
	catalogSettings
}

// catalogOf returns the settings and users in the primary's cluster map that a standby replicates. Users are left out
// if the standby has no permission to read them.
func catalogOf(m *placement.Map, denied Denied) *Catalog {
	s := &m.Settings
	c := &Catalog{Epoch: m.Epoch}
	c.catalogSettings = catalogSettings{s.Limits, s.PlainDatabase0, s.MaxValueBytes, s.BloomDefaults()}
	c.SearchDialect = cmp.Or(s.SearchDefaultDialect, 1)
	if !denied.Users {
		c.Users = m.Users
	}
	return c
}

// applyCatalog copies the primary's users and replicated settings into the standby's cluster map. A change that fails
// does not block the replication of keys: it is reported in LeftOut, and retried with the next cut. The caller stores
// the state.
func (a *Applier) applyCatalog(c *Catalog, denied Denied) error {
	s, applied := &a.state, &a.state.Catalog
	m, err := a.cluster.CurrentMap()
	if err != nil {
		return err
	}
	changes := []placement.Change{
		placement.Combine(settingChanges(m, applied, &c.catalogSettings)...),
		{SetSearchDialect: &placement.SetSearchDialect{Dialect: c.SearchDialect}},
	}
	if c.Bloom != m.Settings.BloomDefaults() {
		changes = append(changes, placement.Combine(c.Bloom.Changes()...))
	}
	names := applied.Users
	leftOut := denied.describe()
	if !denied.Users {
		var users placement.ChangeUsers
		users.Users, names = userChanges(m, applied, c.Users)
		changes = append(changes, placement.Change{ChangeUsers: &users})
		for i := range c.Users {
			if name := c.Users[i].Name; slices.Contains(applied.Own, name) {
				leftOut = append(leftOut, "user "+name+": the standby keeps its own")
			}
		}
	}
	// New names are stored before their users exist, so that a crash cannot make them look like the standby's own.
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(names, applied.Users))))
	if len(all) > len(applied.Users) {
		applied.Users = all
		if err := s.store(a.cluster); err != nil {
			return err
		}
	}
	var failure error
	for _, change := range changes {
		if _, err := m.Apply(change); !errors.Is(err, placement.ErrNoChange) {
			failure = errors.Join(failure, a.cluster.Change(change))
		}
	}
	if failure == nil {
		applied.Epoch, applied.Users, applied.catalogSettings = c.Epoch, names, c.catalogSettings
	} else {
		applied.Epoch = 0 // some of the catalog may be applied, so the next one cannot be compared with the last
		leftOut = append(leftOut, "users or settings: "+failure.Error())
	}
	s.LeftOut = strings.Join(leftOut, "; ")
	return nil
}

// describe returns a status text for each kind of data that missing permissions exclude from replication.
func (d Denied) describe() (leftOut []string) {
	if d.Users {
		leftOut = append(leftOut, "users: grant the standby's user +acl|list at the primary")
	}
	if d.Code {
		leftOut = append(leftOut, "scripts and functions: grant the standby's user +function|dump at the primary")
	}
	return leftOut
}

// settingChanges returns the changes of the standby's cluster map m that give it the primary's settings, now. was holds
// the settings that were replicated last. A database limit that an operator sets on the standby during replication
// stays until the primary's limit changes. A limit from before replication began (was.Epoch is zero), as on a former
// primary, is replaced. Size and policy are copied together: a mix of both clusters' values could evict keys that
// neither cluster would.
func settingChanges(m *placement.Map, was *appliedCatalog, now *catalogSettings) (changes []placement.Change) {
	if now.PlainDatabase0.OrDefault() != m.Settings.PlainDatabase0.OrDefault() {
		change := &placement.SetPlainDatabase0{Database: now.PlainDatabase0.OrDefault()}
		changes = append(changes, placement.Change{SetPlainDatabase0: change})
	}
	if now.MaxValueBytes > m.Settings.MaxValueBytes {
		change := &placement.SetMaxValueBytes{MaxValueBytes: now.MaxValueBytes}
		changes = append(changes, placement.Change{SetMaxValueBytes: change})
	}
	for i, limit := range now.Limits {
		if limit != m.Settings.Limits[i] && (was.Epoch == 0 || limit != was.Limits[i]) {
			changes = append(changes, limit.Changes(uint8(i))...)
		}
	}
	return changes
}

// userChanges returns the changes that give the standby the primary's users, and the names of those users. A user that
// was replicated earlier and that the primary no longer has is removed. Users that were created on the standby, and
// those in applied.Own, stay as they are.
func userChanges(
	m *placement.Map, applied *appliedCatalog, users []placement.User,
) (changes []placement.UserChange, names []string) {
	add := func(name string, user *placement.User) {
		change := placement.UserChange{Name: name, User: user}
		if old := m.User(name); old != nil {
			change.Seen = old.Changed // a compare-and-swap: the change fails if the user is modified meanwhile
		}
		changes = append(changes, change)
	}
	for i := range users {
		if name := users[i].Name; !slices.Contains(applied.Own, name) {
			add(name, &users[i])
			names = append(names, name)
		}
	}
	for _, name := range applied.Users {
		if !slices.Contains(names, name) {
			add(name, nil)
		}
	}
	return changes, names
}
