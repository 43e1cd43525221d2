package auth

import (
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/placement"
)

// Users holds the users of one cluster map. It never changes.
type Users struct {
	clusterMap *placement.Map
	all        []*access.User
	byName     map[string]*access.User
}

// newUsers compiles the ACL rules of the users in a cluster map, which may be nil. It reuses the compiled users of
// before, the result for an earlier map, if they are unchanged. The default user is added if the map has no record of
// it.
func newUsers(m *placement.Map, before *Users, renames *access.Renames) *Users {
	u := &Users{clusterMap: m, byName: make(map[string]*access.User)}
	if m == nil || m.User(katakv.DefaultUser) == nil {
		u.add(renames.Restrict(access.Default()))
	}
	if m != nil {
		for i := range m.Users {
			record := &m.Users[i]
			if before != nil && before.clusterMap != nil {
				if was := before.Find(record.Name); was != nil && was.Changed() == record.Changed {
					u.add(was)
					continue
				}
			}
			u.add(renames.Restrict(access.Compile(record)))
		}
	}
	slices.SortFunc(u.all, func(a, b *access.User) int { return strings.Compare(a.Name(), b.Name()) })
	return u
}

func (u *Users) add(user *access.User) {
	u.all = append(u.all, user)
	u.byName[user.Name()] = user
}

// All returns the users sorted by name. The default user is always among them, even if the map has none. The slice is
// read-only.
func (u *Users) All() []*access.User { return u.all }

// Find returns the user with this name, or nil.
func (u *Users) Find(name string) *access.User { return u.byName[name] }

// Default returns the default user: that of clients that name none.
func (u *Users) Default() *access.User { return u.byName[katakv.DefaultUser] }

// Current returns the present version of a user, or nil if the user was removed. A new user of the same name counts as
// another one.
func (u *Users) Current(was *access.User) *access.User {
	if now := u.byName[was.Name()]; now != nil && (now.Since() == was.Since() || was.Name() == katakv.DefaultUser) {
		return now
	}
	return nil
}

// byPasswordHash returns the user who has a password with this hash, for a bearer token that names no user. It returns
// nil if no user has the password, or if several do and it is ambiguous.
func (u *Users) byPasswordHash(hash string) (found *access.User) {
	for _, user := range u.all {
		if user.AcceptsHash(hash) {
			if found != nil {
				return nil
			}
			found = user
		}
	}
	return found
}
