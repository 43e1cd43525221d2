package placement

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

// ErrUserChanged says that a user has been changed since the proposer read it.
var ErrUserChanged = errors.New("the user was changed by somebody else at the same time: try again")

// ChangeUsers adds, replaces and removes users: either all changes are applied or none.
type ChangeUsers struct {
	Users []UserChange `json:"users"`
	// TokenKey is a new random key. The map takes it only if it has no [Map.TokenKey] yet.
	TokenKey []byte `json:"tokenKey,omitempty"`
}

// UserChange adds, replaces or removes one user.
type UserChange struct {
	Name string `json:"name"`
	// Seen is the [User.Changed] that the proposer has read; zero if there was no such user. If the user has been
	// changed since, the change is refused with [ErrUserChanged].
	Seen katakv.Epoch `json:"seen,omitempty"`
	// User replaces the old one; nil removes it. Its Name, Since and Changed are ignored.
	User *User `json:"user,omitempty"`
}

// String says what the step does, without password hashes, rules and keys.
func (c *ChangeUsers) String() string {
	if len(c.Users) == 0 {
		return "create the cluster key"
	}
	parts := make([]string, len(c.Users))
	for i := range c.Users {
		verb := "change"
		switch u := &c.Users[i]; {
		case u.User == nil:
			verb = "remove"
		case u.Seen == 0:
			verb = "add"
		}
		parts[i] = fmt.Sprintf("%s user %q", verb, c.Users[i].Name)
	}
	return strings.Join(parts, ", ")
}

// apply returns the map with all changes of users applied, or an error if any of them conflicts. The random key that
// signs authentication tokens comes with the change, because apply must be deterministic. Only the first key is kept.
func (c *ChangeUsers) apply(m *Map) (*Map, error) {
	next, changed := *m, false
	next.Users = slices.Clone(m.Users)
	for i := range c.Users {
		updated, err := next.changeUser(&c.Users[i])
		if err != nil {
			return nil, err
		}
		changed = changed || updated
	}
	addsKey := len(m.TokenKey) == 0 && len(c.TokenKey) > 0 && m.FeatureLevel >= feature.PeerLogins
	if !changed && !addsKey {
		return nil, ErrNoChange
	}
	if len(next.TokenKey) == 0 {
		next.TokenKey = slices.Clone(c.TokenKey)
	}
	return &next, next.validateUsers()
}

// changeUser adds, replaces or removes one user in m.Users, in place. It is a compare-and-swap: it returns
// [ErrUserChanged] if the user's last change is not the one that the proposer has seen. If the user already is as
// wanted it reports false before that check, so that a retry succeeds. A repeated removal is the exception, and
// conflicts.
func (m *Map) changeUser(c *UserChange) (changed bool, err error) {
	at, found := m.findUser(c.Name)
	seen, wanted := katakv.Epoch(0), User{}
	if c.User != nil {
		wanted = *c.User
		wanted.Name, wanted.Since, wanted.Changed = c.Name, m.Epoch+1, m.Epoch+1
	}
	if found {
		old := &m.Users[at]
		seen, wanted.Since = old.Changed, old.Since
		// Compare the users without the epoch of their last change.
		if unchanged := wanted; c.User != nil {
			if unchanged.Changed = old.Changed; reflect.DeepEqual(unchanged, *old) {
				return false, nil
			}
		}
	}
	switch {
	case !found && c.User == nil && c.Seen == 0:
		return false, nil
	case seen != c.Seen:
		return false, ErrUserChanged
	case c.User == nil:
		m.Users = slices.Delete(m.Users, at, at+1)
	case found:
		m.Users[at] = wanted
	default:
		m.Users = slices.Insert(m.Users, at, wanted)
	}
	return true, nil
}
