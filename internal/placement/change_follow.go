package placement

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// maxFollowBytes bounds the setting that names another cluster: every node holds it in memory.
const maxFollowBytes = 1 << 10

// Followed is the primary cluster that a standby replicates, as the setting follow names it.
type Followed struct {
	Addrs []string // plain ports of some nodes
	User  string
	TLS   bool
}

// ParseFollowed parses the setting follow, the URL of a standby's primary: katakv://[USER@]HOST:PORT,HOST:PORT, or
// katakvs:// with TLS. It refuses a password in the URL, because all users can read the settings.
func ParseFollowed(text string) (f Followed, err error) {
	scheme, rest, _ := strings.Cut(text, "://")
	if f.TLS = scheme == "katakvs"; !f.TLS && scheme != "katakv" {
		return f, errors.New("write katakv://HOST:PORT,HOST:PORT with plain ports of the other cluster, " +
			"or katakvs:// with TLS")
	}
	if user, addrs, found := strings.Cut(rest, "@"); found {
		f.User, rest = user, addrs
	}
	if strings.Contains(f.User, ":") {
		return f, errors.New("settings are visible to all users: put the password in each node's environment")
	}
	for addr := range strings.SplitSeq(rest, ",") {
		colon := strings.LastIndexByte(addr, ':')
		if _, err := strconv.ParseUint(addr[colon+1:], 10, 16); err != nil || colon <= 0 {
			return f, fmt.Errorf("%q is not HOST:PORT", addr)
		}
		f.Addrs = append(f.Addrs, addr)
	}
	return f, nil
}

// SetFollow makes the cluster a standby of the primary at a URL, which rejects clients' writes. An empty URL begins a
// promotion. The cluster then stays read-only until a [SetReadOnly] enables writes, because replicated changes may
// still be in flight.
type SetFollow struct {
	Follow string `json:"follow" doc:"The primary's URL; empty: promote this standby."`
	// Resync lets a standby that has stopped, because the identity of its primary changed, copy the cluster that now
	// answers at the same URL.
	Resync bool `json:"resync,omitempty"`
}

// parseFollow parses the setting follow: a URL, "none" or "resync".
func parseFollow(text string) (SetFollow, error) {
	if text == "none" || text == "resync" {
		return SetFollow{Resync: text == "resync"}, nil
	}
	if _, err := ParseFollowed(text); err != nil {
		return SetFollow{}, SecretError(err.Error())
	}
	return SetFollow{Follow: text}, nil
}

// String says what the step does.
func (f *SetFollow) String() string {
	if f.Resync {
		return "replace this standby's data with a new copy of its primary"
	}
	if f.Follow == "" {
		return "follow no other cluster"
	}
	return "follow " + f.Follow + ", and refuse writes"
}

// apply returns the map with a new primary to replicate, or none. FollowSince keeps the epoch at which the cluster
// became a standby. Clearing the primary sets ReadOnly, so that clients cannot write until the promotion has stopped
// all replicated writes.
func (f *SetFollow) apply(m *Map) (*Map, error) {
	if f.Resync {
		return f.resync(m)
	}
	if f.Follow != "" {
		if _, err := ParseFollowed(f.Follow); err != nil {
			return nil, fmt.Errorf("settings: follow: %w", err)
		}
	}
	return m.withSettings(func(s *Settings) {
		if f.Follow != "" {
			s.FollowSince = cmp.Or(s.FollowSince, m.Epoch)
		}
		s.ReadOnly = s.ReadOnly || s.Follow != "" && f.Follow == ""
		s.Follow = f.Follow
	})
}

// resync returns the map in which an operator has accepted that the standby's primary was replaced or rolled back. The
// standby notices the higher FollowResync, and replaces its data with a new base copy.
func (f *SetFollow) resync(m *Map) (*Map, error) {
	if m.Settings.Follow == "" || m.Settings.Follow != f.Follow {
		return nil, errors.New("this cluster is not a standby of that primary: use 'katakv set follow=URL'")
	}
	return m.withSettings(func(s *Settings) { s.FollowResync = m.Epoch })
}

// Closed reports whether the cluster rejects clients' writes, because it is read-only or a standby.
func (s *Settings) Closed() bool { return s.ReadOnly || s.Follow != "" }
