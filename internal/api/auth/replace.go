package auth

import (
	"context"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/placement"
)

// Replace makes users the only users of the cluster, as a configuration file does. They must include the default user.
// Unlike [Authenticator.Change], it does not require that one of them can manage users, because the file can be edited.
func (a *Authenticator) Replace(ctx context.Context, cluster Cluster, users []*access.User, by ...any) error {
	return a.commit(ctx, cluster, by, func(m *placement.Map) (placement.Change, error) {
		step := &placement.ChangeUsers{Users: replacements(m, users), TokenKey: NewTokenKey()}
		return placement.Change{Epoch: m.Epoch, ChangeUsers: step}, nil
	})
}

// replacements returns the changes after which the cluster map has exactly these users: a removal (a change without a
// User) for each stored user that is not among them, and a write for each that is.
func replacements(m *placement.Map, users []*access.User) (changes []placement.UserChange) {
	for i := range m.Users {
		stored := &m.Users[i]
		if !slices.ContainsFunc(users, func(u *access.User) bool { return u.Name() == stored.Name }) {
			changes = append(changes, placement.UserChange{Name: stored.Name, Seen: stored.Changed})
		}
	}
	for _, user := range users {
		change := placement.UserChange{Name: user.Name(), User: user.Record()}
		if stored := m.User(user.Name()); stored != nil {
			change.Seen = stored.Changed
		} else if user.Name() == katakv.DefaultUser && user.String() == access.Default().String() {
			continue // a map without a record for the default user already has this one
		}
		changes = append(changes, change)
	}
	return changes
}
