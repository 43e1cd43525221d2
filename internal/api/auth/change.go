package auth

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// maxAttempts is how often a change of users is planned again because another change came first. One change
	// wins each round, so this many clients can change the same user at once.
	maxAttempts = 256
	// mapWaitTimeout is how long to wait until this node has received the new cluster map, and mapWaitInterval how
	// often to look for it.
	mapWaitTimeout  = 5 * time.Second
	mapWaitInterval = 2 * time.Millisecond
)

var errLockedOut = errors.New("then nobody could change users any more: " +
	"first make one who may, as in ACL SETUSER admin on >PASSWORD allkeys +@all")

// Cluster is what a change of users needs from the node.
type Cluster interface {
	Topology() *router.Topology
	Run(ctx context.Context, batch router.Batch)
	// AwaitEpoch waits until every reachable node has the cluster map of an epoch. An error is a [*katakv.Error].
	AwaitEpoch(ctx context.Context, epoch katakv.Epoch) error
}

// SetUser creates or changes a user by the rules of ACL SETUSER. See Change for by and the error.
func (a *Authenticator) SetUser(
	ctx context.Context, cluster Cluster, name string, modifiers [][]byte, by ...any,
) error {
	if err := placement.CheckUserName(name); err != nil {
		return err
	}
	return a.Change(ctx, cluster, func(users *Users) ([]placement.UserChange, error) {
		user := users.Find(name)
		if user == nil {
			user = access.New(name)
		}
		next, err := user.With(modifiers)
		if err != nil {
			return nil, err
		}
		return []placement.UserChange{{Name: name, Seen: user.Changed(), User: next.Record()}}, nil
	}, by...)
}

// Change changes users of the cluster. plan gets the current users and returns the changes; it is called again if
// another change came first. Change returns nil only once every reachable node enforces the result. by holds key-value
// pairs for the log, which say who asked for the change. An error is a [*katakv.Error] if it comes from the cluster.
func (a *Authenticator) Change(
	ctx context.Context, cluster Cluster, plan func(*Users) ([]placement.UserChange, error), by ...any,
) error {
	key := make([]byte, placement.TokenKeyBytes)
	_, _ = rand.Read(key) // it never fails
	for attempt := 1; ; attempt++ {
		m := cluster.Topology().Map
		if m == nil {
			return errors.New("this node is not part of a cluster yet, and users belong to one")
		}
		if err := m.RequireLevel("users", placement.UsersLevel); err != nil {
			return err
		}
		users, err := plan(a.Users(m))
		if err != nil {
			return err
		}
		if len(users) == 0 { // possibly the retry of a change that some node has not confirmed
			return cluster.AwaitEpoch(ctx, m.Epoch)
		}
		change := placement.Change{ChangeUsers: &placement.ChangeUsers{Users: users, TokenKey: key}}
		if next, err := m.Apply(change); err == nil && !manageable(next) {
			return errLockedOut
		} else if err != nil && !errors.Is(err, placement.ErrNoChange) {
			return err
		}
		reply := propose(ctx, cluster, change, m.Epoch)
		failed := reply.Err
		if failed == nil {
			a.logger.Info("users were changed", append([]any{"change", change.String()}, by...)...)
			if reply.Kind == command.ReplyInt {
				return cluster.AwaitEpoch(ctx, katakv.Epoch(reply.Int))
			}
			return awaitEnforced(ctx, cluster, change, m.Epoch)
		}
		if attempt == maxAttempts || !placement.IsOvertaken(failed) {
			return failed
		}
		if awaitMap(ctx, cluster, func(now *placement.Map) bool { return now.Epoch > m.Epoch }) == nil {
			return failed
		}
	}
}

// propose sends a change that was planned at an epoch to the meta shard, and once more if its leader is lost meanwhile.
func propose(ctx context.Context, cluster Cluster, change placement.Change, planned katakv.Epoch) command.Reply {
	send := func() command.Reply {
		calls := []router.Call{{Operation: command.ChangeMap(placement.EncodeChange(change))}}
		cluster.Run(ctx, router.Batch{Mode: router.Forward, Calls: calls, Meta: true})
		return calls[0].Reply
	}
	first := send()
	if first.Err == nil || first.Err.Code != katakv.CodeUnknown {
		return first
	}
	// If the first attempt took effect, the epoch has risen and the second is refused. So a refusal leaves the outcome
	// unknown.
	change.Epoch = planned
	if second := send(); second.Err == nil {
		return second
	}
	return first
}

// awaitEnforced waits until every reachable node has a committed change that was planned at an epoch. It is for a meta
// shard leader of an earlier release, whose reply has no epoch: the first local map that contains or supersedes the
// change supplies it.
func awaitEnforced(ctx context.Context, cluster Cluster, change placement.Change, planned katakv.Epoch) error {
	m := awaitMap(ctx, cluster, func(now *placement.Map) bool {
		_, err := now.Apply(change)
		return errors.Is(err, placement.ErrNoChange) || now.Epoch > planned && err != nil
	})
	if m == nil {
		return katakv.Errorf(katakv.CodeUnknown, "the change is committed, but this node has not received it: "+
			"retry, and check the node's log and disk if this persists")
	}
	return cluster.AwaitEpoch(ctx, m.Epoch)
}

// manageable reports whether some user can sign in and change users. If there is none, the only way back in is to start
// a node with --reset-password-file.
func manageable(m *placement.Map) bool {
	return m.User(katakv.DefaultUser) == nil || slices.ContainsFunc(m.Users, func(u placement.User) bool {
		return !u.Off && (u.AnyPassword || len(u.Passwords) > 0) && access.Compile(&u).MayRun("acl|setuser")
	})
}

// awaitMap returns this node's cluster map once it satisfies wanted, or nil after mapWaitTimeout or the end of ctx.
func awaitMap(ctx context.Context, cluster Cluster, wanted func(*placement.Map) bool) *placement.Map {
	for end := clock.Monotonic() + mapWaitTimeout; ; <-clock.After(mapWaitInterval) {
		if m := cluster.Topology().Map; wanted(m) {
			return m
		}
		if ctx.Err() != nil || clock.Monotonic() >= end {
			return nil
		}
	}
}
