package auth

import (
	"net/netip"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/backoff"
)

const (
	// undelayedAttempts is how many guesses are answered at once, because people mistype.
	undelayedAttempts = 3

	// firstDelay is the delay of the next guess. It doubles with each further one, up to maxDelay. Then one address
	// can try at most two passwords a second for one user (maxDelayed at a time, maxDelay each), some hundred thousand
	// a day: too few to find a random password.
	firstDelay = 100 * time.Millisecond
	maxDelay   = 2 * time.Second

	// maxDelayed is how many guesses of one address for one user may be delayed at a time. Further attempts are refused
	// unchecked.
	maxDelayed = 4

	// forgetAfter is how long after its last guess an address counts from zero again.
	forgetAfter = 5 * time.Minute

	// maxWrongPasswords is how many wrong passwords of one source are recognized when they are repeated. It is as many
	// as a user can have, so that all of them can be replaced at once.
	maxWrongPasswords = 32

	// maxSources bounds how many addresses with wrong passwords are remembered: some megabytes. Beyond it an old one of
	// them is forgotten for each new one.
	maxSources = 10_000
)

// attemptSource identifies who tries passwords: an address and the user name tried. For IPv6 the address is a /64
// network, because one machine can use any address in it.
type attemptSource struct {
	address netip.Prefix
	name    string
}

// fingerprint identifies a wrong password, which may be a former or a mistyped right one. It is a hash with a random
// seed, and never leaves the process.
type fingerprint uint64

// failedAttempts throttles one attemptSource. A guess is a wrong password that the source has not sent recently. Times
// are by clock.Monotonic.
type failedAttempts struct {
	// failures counts all wrong passwords, and guesses the new ones.
	failures, guesses      int
	lastFailure, lastGuess time.Duration
	// wrong has the recent wrong passwords, the least recently sent first.
	wrong []fingerprint
	// delayedUntil has the ends of the delays. A delay counts even if its client has disconnected: a guesser need not
	// wait for the error, since the right password would have been answered at once.
	delayedUntil []time.Duration
}

// busy forgets the delays that have ended, and reports whether maxDelayed remain.
func (f *failedAttempts) busy(now time.Duration) bool {
	f.delayedUntil = slices.DeleteFunc(f.delayedUntil, func(until time.Duration) bool { return until <= now })
	return len(f.delayedUntil) >= maxDelayed
}

// add records a wrong password of a source that is not busy, and returns how long to delay the answer.
func (f *failedAttempts) add(password fingerprint, now time.Duration) (delay time.Duration) {
	if now-f.lastFailure > forgetAfter {
		f.failures = 0
	}
	f.failures++
	f.lastFailure = now
	repeated := f.remember(password)
	if repeated {
		return 0
	}
	if now-f.lastGuess > forgetAfter {
		f.guesses = 0
	}
	f.guesses++
	f.lastGuess = now
	if f.guesses <= undelayedAttempts {
		return 0
	}
	delay = backoff.Exponential{First: firstDelay, Max: maxDelay}.Delay(f.guesses - undelayedAttempts - 1)
	f.delayedUntil = append(f.delayedUntil, now+delay)
	return delay
}

// remember makes password the most recent wrong one, and reports whether it was known.
func (f *failedAttempts) remember(password fingerprint) (known bool) {
	at := slices.Index(f.wrong, password)
	switch {
	case at >= 0:
		f.wrong = slices.Delete(f.wrong, at, at+1)
	case len(f.wrong) == maxWrongPasswords:
		f.wrong = slices.Delete(f.wrong, 0, 1)
	}
	f.wrong = append(f.wrong, password)
	return at >= 0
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
