package auth

import (
	"context"
	"errors"
	"hash/maphash"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/placement"
)

// MinBearerBytes is the least length of a password that may be sent without a user name. Such an attempt is checked
// against all users, so short passwords would be easier to guess.
const MinBearerBytes = 32

// Errors of authentication. They do not reveal whether the user exists.
var (
	ErrWrong = errors.New("invalid username-password pair or user is disabled.") //nolint:staticcheck // Redis's words
	ErrBusy  = errors.New("too many wrong passwords from this address: try again in a few seconds")
)

// Authenticator knows the users of the cluster map, and where wrong passwords came from.
type Authenticator struct {
	// Renames, unless nil, are the commands that no user may run. Set it before the first use.
	Renames *access.Renames

	logger *slog.Logger
	seed   maphash.Seed // of fingerprints
	users  atomic.Pointer[Users]
	// compiling is held while the users of a new map are built: all clients ask for them at the same time.
	compiling sync.Mutex
	// loggedRemote is set once DeniesRemote has logged a refusal.
	loggedRemote atomic.Bool

	mu struct {
		sync.Mutex
		failures map[attemptSource]*failedAttempts
	}
}

// New returns an Authenticator. It logs a warning once for each source of several wrong passwords.
func New(logger *slog.Logger) *Authenticator {
	a := &Authenticator{logger: logger, seed: maphash.MakeSeed()}
	a.mu.failures = make(map[attemptSource]*failedAttempts)
	return a
}

// Users returns the users of a cluster map. m is nil on a node that has no map yet: then there is only the default
// user, who may do everything. The result is cached until the map changes.
func (a *Authenticator) Users(m *placement.Map) *Users {
	known := a.users.Load()
	if known != nil && known.clusterMap == m {
		return known
	}
	a.compiling.Lock()
	defer a.compiling.Unlock()
	if known = a.users.Load(); known != nil && known.clusterMap == m {
		return known
	}
	next := newUsers(m, known, a.Renames)
	// A caller that still holds an older map must not replace the cached users of a newer one.
	if known == nil || known.clusterMap == nil || m != nil && m.Epoch >= known.clusterMap.Epoch {
		a.users.Store(next)
	}
	return next
}

// SignIn returns the user with this name if the password is right. Otherwise it returns [ErrWrong], delayed after
// several different ones, or [ErrBusy]. address is the client's "host:port". The password is not kept.
func (a *Authenticator) SignIn(
	ctx context.Context, users *Users, address, name string, password []byte,
) (*access.User, error) {
	hash := access.Hash(password)
	return a.attempt(ctx, address, name, hash, users.Find(name) != nil, func() *access.User {
		if u := users.Find(name); u != nil && (u.NeedsNoPassword() || u.AcceptsHash(hash)) {
			return u
		}
		return nil
	})
}

// SignInByBearer is SignIn for a password that was sent without a user name, as a bearer token. The password must have
// at least [MinBearerBytes], and belong to exactly one user.
func (a *Authenticator) SignInByBearer(
	ctx context.Context, users *Users, address string, password []byte,
) (*access.User, error) {
	hash := access.Hash(password)
	return a.attempt(ctx, address, "", hash, false, func() *access.User {
		if len(password) < MinBearerBytes {
			return nil
		}
		return users.byPasswordHash(hash)
	})
}

// attempt checks the password with this hash, and throttles guessing. try returns the user if the password is right.
// known says whether name is that of an existing user: other names are not logged.
func (a *Authenticator) attempt(
	ctx context.Context, address, name, hash string, known bool, try func() *access.User,
) (*access.User, error) {
	source := attemptSource{networkOf(address), name[:min(len(name), placement.MaxUserNameBytes)]}
	a.mu.Lock()
	now := clock.Monotonic()
	failed := a.mu.failures[source]
	// Reject without looking at the password. Otherwise a client could bypass the delay by guessing in parallel, or
	// search at full speed for the wrong passwords that other clients have sent.
	if failed != nil && failed.busy(now) {
		a.mu.Unlock()
		return nil, ErrBusy
	}
	u := try()
	if u != nil {
		a.mu.Unlock()
		return u, nil
	}
	if failed == nil {
		failed = a.addSourceLocked(source, now)
	}
	delay := failed.add(fingerprint(maphash.String(a.seed, hash)), now)
	warn := failed.failures == undelayedAttempts+1
	a.mu.Unlock()

	if warn {
		if !known {
			name = "(unknown)" // it may be a password in the wrong place
		}
		a.logger.Warn("several wrong passwords: further guesses from this address are delayed",
			"client", address, "user", name)
	}
	if delay > 0 {
		clock.SleepUnless(ctx.Done(), delay)
	}
	return nil, ErrWrong
}

// addSourceLocked begins to count the wrong passwords of a source.
func (a *Authenticator) addSourceLocked(source attemptSource, now time.Duration) *failedAttempts {
	if len(a.mu.failures) >= maxSources {
		a.evictLocked(now)
	}
	source.name = strings.Clone(source.name) // it may be the start of a very long name
	failed := &failedAttempts{}
	a.mu.failures[source] = failed
	return failed
}

// evictLocked makes space in the bounded table of authentication failures. It approximates LRU: it samples a few
// sources, in the random order of map iteration, and removes the one whose last failure is the oldest.
func (a *Authenticator) evictLocked(now time.Duration) {
	const looks = 16 // look at so many sources only: a search of all would block other attempts
	oldest, at, looked := attemptSource{}, now+1, 0
	for source, failed := range a.mu.failures {
		if failed.lastFailure < at {
			oldest, at = source, failed.lastFailure
		}
		if looked++; looked == looks {
			break
		}
	}
	delete(a.mu.failures, oldest)
}
