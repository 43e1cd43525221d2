package reconfig

import (
	"errors"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/placement"
)

// Configuration is the part of a node's configuration that belongs to the whole cluster.
type Configuration struct {
	Users      []*access.User
	Directives []Directive
	// PasswordOnly is set under `katakv serve --single`, which configures at most the default user's password.
	PasswordOnly bool
}

// Directive is a cluster-wide directive, and the change that puts it in force.
type Directive struct {
	Name, Value string
	Change      placement.Change
}

// ErrOpenCluster means that a joining node must not serve clients yet.
var ErrOpenCluster = errors.New("this node's configuration protects the default user, but the cluster that it has " +
	"joined is open to everybody: set the password on the other nodes too, or run CONFIG SET requirepass there")

// Decision is what a starting member does.
type Decision struct {
	// Applied names the items that Change applies, and Ignored those in which the cluster goes on differing.
	Applied, Ignored []string
	// Record must be stored once the change is committed.
	Record *Record

	epoch    katakv.Epoch
	users    []placement.UserChange
	settings []placement.Change
}

// Change returns one atomic change, which is valid only for the map of the decision. tokenKey must be random.
func (d *Decision) Change(tokenKey []byte) placement.Change {
	steps := slices.Clone(d.settings)
	if d.users != nil {
		steps = append(steps, placement.Change{ChangeUsers: &placement.ChangeUsers{Users: d.users, TokenKey: tokenKey}})
	}
	change := placement.Combine(steps...)
	change.Epoch = d.epoch
	return change
}

// Decide returns what the node self applies of its configuration. m must be the current cluster map. last is the record
// of the node's last start in this cluster, or nil; then the new record gets the random salt.
//
// A node without a record applies nothing, except for the first founder of a new cluster, which applies everything. It
// always stores the default user, by which the other founders know that they are late.
func (c *Configuration) Decide(m *placement.Map, self *placement.Node, last *Record, salt string) (*Decision, error) {
	if last != nil {
		salt = last.Salt
	}
	d := &Decision{Record: c.Record(salt), epoch: m.Epoch}
	founding, founder := false, self.Token == ""
	switch {
	case last != nil && last.PasswordOnly == c.PasswordOnly:
	case last == nil && founder && c.PasswordOnly: // the password was part of the cluster's first map
		last = d.Record
	case last == nil && founder && m.User(katakv.DefaultUser) == nil:
		last, founding = &Record{}, true
	case c.isStricterThan(storedUser(m, katakv.DefaultUser)):
		return nil, ErrOpenCluster
	default: // the records of the two commands cannot be compared either
		last = d.Record
	}
	if m.Settings.Follow != "" { // a standby has its primary's users, so changes wait for its promotion
		d.Record.Users = last.Users
	} else if err := d.decideUsers(c, m, last, founding); err != nil {
		return nil, err
	}
	for _, directive := range c.Directives {
		_, err := m.Apply(directive.Change)
		before, recorded := last.Directives[directive.Name]
		if d.applies(directive.Name, !errors.Is(err, placement.ErrNoChange), !recorded || before != directive.Value) {
			d.settings = append(d.settings, directive.Change)
		}
	}
	return d, nil
}

// applies reports whether an item is applied, and lists it if it differs from the cluster.
func (d *Decision) applies(item string, differs, changed bool) bool {
	if differs && changed {
		d.Applied = append(d.Applied, item)
	} else if differs {
		d.Ignored = append(d.Ignored, item)
	}
	return differs && changed
}

func (d *Decision) decideUsers(c *Configuration, m *placement.Map, last *Record, founding bool) error {
	for i := range m.Users {
		stored := &m.Users[i]
		_, wanted := d.Record.Users[userKey(stored.Name)]
		_, removed := last.Users[userKey(stored.Name)]
		if !c.PasswordOnly && d.applies("user "+stored.Name, !wanted, removed) {
			d.users = append(d.users, placement.UserChange{Name: stored.Name, Seen: stored.Changed})
		}
	}
	for _, user := range c.Users {
		change := placement.UserChange{Name: user.Name()}
		stored := storedUser(m, user.Name())
		if stored != nil {
			change.Seen = stored.Changed()
		}
		if change.User = d.merge(user, stored, last); founding {
			change.User = user.Record()
		}
		if change.User == nil {
			continue
		}
		d.users = append(d.users, change)
	}
	return nil
}

// merge returns the stored user, which may be nil, with the changed items of the configured one, or nil if it stays.
func (d *Decision) merge(configured, stored *access.User, last *Record) *placement.User {
	name, wanted := configured.Name(), configured.Record()
	now, before := d.Record.Users[userKey(name)], last.Users[userKey(name)]
	if stored == nil { // other permissions alone must not revive a deleted user with its old password
		if d.applies("user "+name, true, now.Passwords != before.Passwords) {
			return wanted
		}
		return nil
	}
	next, inForce := stored.Record(), d.Record.digests(stored)
	passwords := d.applies("password of "+name, now.Passwords != inForce.Passwords, now.Passwords != before.Passwords)
	if passwords {
		next.AnyPassword, next.Passwords = wanted.AnyPassword, wanted.Passwords
	}
	permissions := !d.Record.PasswordOnly &&
		d.applies("permissions of "+name, now.Permissions != inForce.Permissions, now.Permissions != before.Permissions)
	if permissions {
		next.Off, next.Rules = wanted.Off, wanted.Rules
	}
	if !passwords && !permissions {
		return nil
	}
	return next
}

// isStricterThan reports whether the cluster's default user lacks the protection that the configuration demands.
func (c *Configuration) isStricterThan(stored *access.User) bool {
	return slices.ContainsFunc(c.Users, func(u *access.User) bool {
		return u.Name() == katakv.DefaultUser &&
			(stored.NeedsNoPassword() && !u.NeedsNoPassword() || stored.Unprotected() && !u.Unprotected())
	})
}

// storedUser returns a user of the cluster, or nil. The default user always exists.
func storedUser(m *placement.Map, name string) *access.User {
	if user := m.User(name); user != nil {
		return access.Compile(user)
	}
	if name == katakv.DefaultUser {
		return access.Default()
	}
	return nil
}
