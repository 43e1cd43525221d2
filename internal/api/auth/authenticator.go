package auth

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// undelayedAttempts is how many wrong passwords are answered at once: people mistype, and several connections of
	// one application begin with the same password.
	undelayedAttempts = 3

	// firstDelay is the delay of the next wrong password. It doubles with each further one, up to maxDelay. Then one
	// address can try at most two passwords a second for one user (maxDelayed at a time, maxDelay each), some hundred
	// thousand a day: too few to find a random password.
	firstDelay = 100 * time.Millisecond
	maxDelay   = 2 * time.Second

	// maxDelayed is how many attempts of one address for one user may be delayed at a time. Further ones are refused
	// unchecked.
	maxDelayed = 4

	// forgetAfter is how long after the last wrong password an address counts from zero again.
	forgetAfter = 5 * time.Minute

	// maxSources bounds how many addresses with wrong passwords are remembered: some megabytes. Beyond it an old one of
	// them is forgotten for each new one.
	maxSources = 10_000

	// MinBearerBytes is the least length of a password that may be sent without a user name. Such an attempt is checked
	// against all users, so short passwords would be easier to guess.
	MinBearerBytes = 32
)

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

// attemptSource identifies who tries passwords: an address and the user name tried. For IPv6 the address is a /64
// network, because one machine can use any address in it.
type attemptSource struct {
	address netip.Prefix
	name    string
}

// failedAttempts counts the wrong passwords of an attemptSource.
type failedAttempts struct {
	count, delayed int           // wrong passwords, and how many of them are being delayed
	last           time.Duration // by clock.Monotonic
}

// New returns an Authenticator. It logs once for each source that its wrong passwords are delayed.
func New(logger *slog.Logger) *Authenticator {
	a := &Authenticator{logger: logger}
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
// several wrong passwords, or [ErrBusy]. address is the client's "host:port". The password is not kept.
func (a *Authenticator) SignIn(
	ctx context.Context, users *Users, address, name string, password []byte,
) (*access.User, error) {
	hash := access.Hash(password)
	return a.attempt(ctx, address, name, users.Find(name) != nil, func() *access.User {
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
	return a.attempt(ctx, address, "", false, func() *access.User {
		if len(password) < MinBearerBytes {
			return nil
		}
		return users.byPasswordHash(hash)
	})
}

// attempt checks one password, and throttles guessing. try returns the user if the password is right. Failures are
// counted by client address and user name, and repeated ones delay the result. known says whether name is that of an
// existing user: other names are not logged.
func (a *Authenticator) attempt(
	ctx context.Context, address, name string, known bool, try func() *access.User,
) (*access.User, error) {
	source := attemptSource{networkOf(address), name[:min(len(name), placement.MaxUserNameBytes)]}
	a.mu.Lock()
	failed := a.mu.failures[source]
	// Reject without checking the password. Otherwise a client could bypass the delay by guessing in parallel.
	if failed != nil && failed.delayed >= maxDelayed {
		a.mu.Unlock()
		return nil, ErrBusy
	}
	u := try()
	if u != nil {
		a.mu.Unlock()
		return u, nil
	}
	failed = a.countFailureLocked(source, clock.Monotonic())
	delay := failed.delay()
	first := failed.count == undelayedAttempts+1
	failed.delayed++
	a.mu.Unlock()

	if first {
		if !known {
			name = "(unknown)" // it may be a password in the wrong place
		}
		a.logger.Warn("several wrong passwords: further attempts from this address are delayed",
			"client", address, "user", name)
	}
	if delay > 0 {
		clock.SleepUnless(ctx.Done(), delay)
	}
	a.mu.Lock()
	failed.delayed--
	a.mu.Unlock()
	return nil, ErrWrong
}

// countFailureLocked counts a wrong password of a source (client address and user name), and returns the source's
// counters, from which the delay is computed. The count restarts after forgetAfter without failures.
func (a *Authenticator) countFailureLocked(source attemptSource, now time.Duration) *failedAttempts {
	failed := a.mu.failures[source]
	if failed == nil {
		if len(a.mu.failures) >= maxSources {
			a.evictLocked(now)
		}
		failed = &failedAttempts{}
		a.mu.failures[source] = failed
	}
	if now-failed.last > forgetAfter {
		failed.count = 0
	}
	failed.count++
	failed.last = now
	return failed
}

// evictLocked makes space in the bounded table of authentication failures. It approximates LRU: it samples a few
// sources, in the random order of map iteration, and removes the one whose last failure is the oldest.
func (a *Authenticator) evictLocked(now time.Duration) {
	const looks = 16 // look at so many sources only: a search of all would block other attempts
	oldest, at, looked := attemptSource{}, now+1, 0
	for source, failed := range a.mu.failures {
		if failed.last < at {
			oldest, at = source, failed.last
		}
		if looked++; looked == looks {
			break
		}
	}
	delete(a.mu.failures, oldest)
}

// delay returns how long the answer to the last wrong password is delayed.
func (failed *failedAttempts) delay() time.Duration {
	if failed.count <= undelayedAttempts {
		return 0
	}
	return backoff.Exponential{First: firstDelay, Max: maxDelay}.Delay(failed.count - undelayedAttempts - 1)
}

// networkOf returns the network by which a client's wrong passwords are counted: the IPv4 address in "host:port", or
// the /64 network of an IPv6 address, because one machine can use any address in it. All invalid addresses share the
// zero prefix.
func networkOf(address string) netip.Prefix {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return netip.Prefix{}
	}
	const wholeV4, networkV6 = 32, 64
	ip, bits := at.Addr().Unmap(), networkV6
	if ip.Is4() {
		bits = wholeV4
	}
	network, _ := ip.WithZone("").Prefix(bits)
	return network
}
