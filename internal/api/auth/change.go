package auth

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/placement"
)

var errLockedOut = errors.New("this change would leave no user who can manage users: create one first, " +
	"as in ACL SETUSER admin on >PASSWORD allkeys +@all")

// Cluster is what a change of users needs from the node.
type Cluster interface {
	mapchange.Node
	// AwaitEpoch waits until every reachable node has the cluster map of an epoch. An error is a [*katakv.Error].
	AwaitEpoch(ctx context.Context, epoch katakv.Epoch) error
}

// Plan returns the changes to make to the current users. It is called again if another change came first.
type Plan func(*Users) ([]placement.UserChange, error)

// SetUser returns the plan that creates or changes a user by the rules of ACL SETUSER. The change names the version of
// the user that it was computed from, so that it cannot overwrite a concurrent change.
func SetUser(name string, modifiers [][]byte) Plan {
	return func(users *Users) ([]placement.UserChange, error) {
		if err := placement.CheckUserName(name); err != nil {
			return nil, err
		}
		user := users.Find(name)
		if user == nil {
			user = access.New(name)
		}
		next, err := user.With(modifiers)
		if err != nil {
			return nil, err
		}
		return []placement.UserChange{{Name: name, Seen: user.Changed(), User: next.Record()}}, nil
	}
}

// Change changes users of the cluster, and returns nil only once every reachable node enforces the result. by holds
// key-value pairs for the log, which say who asked for the change. An error is a [*katakv.Error] if it comes from the
// cluster.
func (a *Authenticator) Change(ctx context.Context, cluster Cluster, plan Plan, by ...any) error {
	return a.ChangeWithSettings(ctx, cluster, plan, nil, by...)
}

// ChangeWithSettings commits the planned changes of users, together with settings, as one atomic change of the cluster
// map. Like [Authenticator.Change], it returns nil only once every reachable node enforces the result.
func (a *Authenticator) ChangeWithSettings(
	ctx context.Context, cluster Cluster, plan Plan, settings []placement.Change, by ...any,
) error {
	if cluster.Topology().Map == nil {
		return errors.New("this node is not part of a cluster yet: create or join one before changing users")
	}
	return a.commit(ctx, cluster, by, func(m *placement.Map) (placement.Change, error) {
		users, err := plan(a.Users(m))
		if err != nil {
			return placement.Change{}, err
		}
		return checkedChange(m, users, settings)
	})
}

// commit commits a planned change of users, logs it with the key-value pairs in by, and waits until every reachable
// node enforces it.
func (a *Authenticator) commit(ctx context.Context, cluster Cluster, by []any, plan mapchange.Plan) error {
	result, err := mapchange.Commit(ctx, cluster, plan)
	if err != nil {
		return err
	}
	if result.Changed() {
		a.logger.Info("users were changed", append([]any{"change", result.Change.String()}, by...)...)
	}
	// Wait even if nothing changed: this may be the retry of a change that some node has not confirmed.
	return cluster.AwaitEpoch(ctx, result.Epoch)
}

// checkedChange builds one change of the cluster map from changes of users and settings. It returns an error if the
// change is invalid, or if no user could manage users afterwards.
func checkedChange(
	m *placement.Map, users []placement.UserChange, settings []placement.Change,
) (placement.Change, error) {
	step := &placement.ChangeUsers{TokenKey: NewTokenKey()}
	// Changes of different users do not conflict, unless a plan depends on users that it leaves unchanged: on their
	// absence, or on another administrator remaining. Such a change is tied to the map's epoch, so that it fails after
	// any concurrent change.
	dependsOnOthers := len(users) > 1 || len(m.Users) == 0
	for _, u := range users {
		old := m.User(u.Name)
		if u.User == nil && old == nil {
			continue
		}
		step.Users = append(step.Users, u)
		if (u.Name == katakv.DefaultUser || administers(old)) && !administers(u.User) {
			dependsOnOthers = true
		}
	}
	change := placement.Combine(append([]placement.Change{{ChangeUsers: step}}, settings...)...)
	if dependsOnOthers {
		change.Epoch = m.Epoch
	}
	// A dry run: Apply returns a new map, and leaves m unchanged.
	if next, err := m.Apply(change); err == nil && !manageable(next) {
		return change, errLockedOut
	} else if err != nil && !errors.Is(err, placement.ErrNoChange) {
		return change, err
	}
	return change, nil
}

// manageable reports whether some user can authenticate and change users. If there is none, the only remedy is to start
// a node with --reset-password-file.
func manageable(m *placement.Map) bool {
	return m.User(katakv.DefaultUser) == nil ||
		slices.ContainsFunc(m.Users, func(u placement.User) bool { return administers(&u) })
}

func administers(u *placement.User) bool {
	return u != nil && !u.Off && (u.AnyPassword || len(u.Passwords) > 0) && access.Compile(u).MayRun("acl|setuser")
}

// InitialUser returns the default user of a new cluster that requires a password, or nil if password is empty.
func InitialUser(password string) *placement.User {
	if password == "" {
		return nil
	}
	user, _ := access.New(katakv.DefaultUser).With(access.FullAccessRules(password)) // these rules cannot fail
	return user.Record()
}

// NewTokenKey returns a random [placement.Map.TokenKey]. A cluster map adopts it only if it has none yet.
func NewTokenKey() []byte {
	key := make([]byte, placement.TokenKeyBytes)
	_, _ = rand.Read(key) // never fails
	return key
}
