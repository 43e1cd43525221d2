package access

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// Errors of passwords, in Redis's words.
//
//nolint:staticcheck // Redis's words
var (
	errNoPassword = errors.New("The password you are trying to remove from the user does not exist")
	errHash       = errors.New("The password hash must be exactly 64 characters " +
		"and contain only lowercase hexadecimal characters")
)

// User is a user with permissions. Make one with [Compile], [New] or [User.With].
type User struct {
	record placement.User // without its Rules, which are the selectors
	// selectors has the user's own rules first, then those of further selectors. A command is allowed if one of them
	// allows it.
	selectors     []selector
	fullKeyAccess bool
	// fullAccess is fullKeyAccess and access to all channels.
	fullAccess bool
	// unrestrictedByRules is fullKeyAccess without regard to renamed commands.
	unrestrictedByRules bool
	// renames are those that [Renames.Restrict] has applied, or nil.
	renames *Renames
}

// New returns a disabled user without any permissions, as ACL SETUSER creates it.
func New(name string) *User {
	return &User{record: placement.User{Name: name, Off: true}, selectors: []selector{newSelector()}}
}

// Default returns the default user of a cluster without user records: no password is needed, and everything is allowed.
func Default() *User {
	u, err := New(katakv.DefaultUser).With([][]byte{
		[]byte("on"), []byte("nopass"), []byte("allkeys"), []byte("allchannels"), []byte("allcommands"),
	})
	if err != nil {
		panic(err) // these rules are valid
	}
	return u
}

// Compile returns the user that a record of the cluster map describes.
func Compile(record *placement.User) *User {
	u := &User{record: *record}
	for _, rules := range record.Rules {
		u.selectors = append(u.selectors, compile(rules))
	}
	return u.cacheFullAccess()
}

// cacheFullAccess sets fullKeyAccess and fullAccess from the selectors.
func (u *User) cacheFullAccess() *User {
	u.fullKeyAccess = slices.ContainsFunc(u.selectors, func(s selector) bool { return s.fullKeyAccess() })
	u.fullAccess = slices.ContainsFunc(u.selectors, func(s selector) bool { return s.fullKeyAccess() && s.allChannels })
	u.unrestrictedByRules = u.fullKeyAccess
	return u
}

// Record returns the user's record for the cluster map.
func (u *User) Record() *placement.User {
	record := u.record
	record.Passwords, record.Rules = slices.Clone(u.record.Passwords), nil
	for i := range u.selectors {
		record.Rules = append(record.Rules, []byte(u.selectors[i].String()))
	}
	return &record
}

// Name returns the user's name.
func (u *User) Name() string { return u.record.Name }

// Since returns the epoch of the map to which the user was added. It tells apart users who had the same name one after
// the other.
func (u *User) Since() katakv.Epoch { return u.record.Since }

// Changed returns the epoch of the map in which the user was last changed; zero: the user is in no map.
func (u *User) Changed() katakv.Epoch { return u.record.Changed }

// HasFullKeyAccess reports whether the user may run all commands on all keys.
func (u *User) HasFullKeyAccess() bool { return u.fullKeyAccess }

// Unprotected reports whether the user has full key access without a password, even if [Renames.Restrict] has taken
// commands away. Protected mode refuses such a user to clients on other machines.
func (u *User) Unprotected() bool { return u.NeedsNoPassword() && u.unrestrictedByRules }

// HasFullAccess reports whether the user may also use all channels.
func (u *User) HasFullAccess() bool { return u.fullAccess }

// NeedsNoPassword reports whether any client may authenticate as this user.
func (u *User) NeedsNoPassword() bool { return u.record.AnyPassword && !u.record.Off }

// Off reports whether the user is disabled and cannot authenticate.
func (u *User) Off() bool { return u.record.Off }

// AnyPassword reports whether the user has the flag nopass. A disabled user may have it too.
func (u *User) AnyPassword() bool { return u.record.AnyPassword }

// AcceptsHash reports whether the user is enabled and has a password with this hash. It compares all stored hashes in
// constant time, so that timing reveals nothing about them.
func (u *User) AcceptsHash(hash string) bool {
	found := 0
	for _, own := range u.record.Passwords {
		found |= subtle.ConstantTimeCompare([]byte(own), []byte(hash))
	}
	return found == 1 && !u.record.Off
}

// Hash returns the hash under which a password is stored.
func Hash(password []byte) string {
	sum := sha256.Sum256(password)
	return hex.EncodeToString(sum[:])
}

// With returns a copy of the user with rules of ACL SETUSER applied. u does not change, so an invalid rule leaves no
// partial update. The error has Redis's wording, and never contains a password.
func (u *User) With(modifiers [][]byte) (*User, error) {
	next := &User{record: u.record}
	next.record.Passwords = slices.Clone(u.record.Passwords)
	for i := range u.selectors {
		next.selectors = append(next.selectors, u.selectors[i].clone())
	}
	joined, err := joinSelectors(modifiers)
	if err != nil {
		return nil, err
	}
	for _, m := range joined {
		if err := next.apply(m); err != nil {
			return nil, fmt.Errorf("Error in ACL SETUSER modifier '%s': %w", redactModifier(m), err)
		}
	}
	return next.cacheFullAccess(), nil
}

// ResetToAllChannels returns the rules with allchannels after each reset, as acl-pubsub-default allchannels requires.
func ResetToAllChannels(modifiers [][]byte) (extended [][]byte) {
	for _, m := range modifiers {
		if extended = append(extended, m); bytes.EqualFold(m, []byte("reset")) {
			extended = append(extended, []byte("allchannels"))
		}
	}
	return extended
}

// redactModifier returns a rule for use in an error, without the password that it may contain.
func redactModifier(m []byte) string {
	const most = 128
	if bytes.ContainsRune([]byte("><#!"), rune(m[0])) {
		return string(m[:1]) + "(hidden)"
	}
	return strings.ToValidUTF8(string(m[:min(len(m), most)]), "?")
}

// joinSelectors joins the arguments of ACL SETUSER that form a parenthesized selector, such as "(+get" and "~a*)", into
// one rule. Other arguments pass unchanged. Clients may send a selector either way, as in Redis.
func joinSelectors(modifiers [][]byte) ([][]byte, error) {
	var joined [][]byte
	var begun []byte
	for _, m := range modifiers {
		switch {
		case begun != nil:
			begun = append(append(begun, ' '), m...)
		case len(m) > 0 && m[0] == '(':
			begun = slices.Clone(m)
		default:
			joined = append(joined, m)
			continue
		}
		if begun[len(begun)-1] == ')' {
			joined, begun = append(joined, begun), nil
		}
	}
	if begun != nil {
		//nolint:staticcheck // Redis's words
		return nil, fmt.Errorf("Unmatched parenthesis in acl selector starting at '%s'.", redactModifier(begun))
	}
	return joined, nil
}

// apply applies one rule of ACL SETUSER to u in place. A rule in parentheses adds a selector. Rules about commands,
// keys and channels go to the first selector, which holds the user's own permissions.
func (u *User) apply(m []byte) error {
	if len(m) == 0 {
		return nil
	}
	r := &u.record
	switch strings.ToLower(string(m)) {
	case "on", "off":
		r.Off = len(m) == len("off")
	case "nopass":
		r.AnyPassword, r.Passwords = true, nil
	case "resetpass":
		r.AnyPassword, r.Passwords = false, nil
	case "sanitize-payload", "skip-sanitize-payload": // RESTORE always checks its payload
	case "clearselectors":
		u.selectors = u.selectors[:1]
	case "reset":
		r.Off, r.AnyPassword, r.Passwords = true, false, nil
		u.selectors = []selector{newSelector()}
	default:
		switch m[0] {
		case '>', '#', '<', '!':
			return u.changePassword(m[0], m[1:])
		case '(':
			return u.addSelector(m[1 : len(m)-1])
		}
		return u.selectors[0].apply(string(m))
	}
	return nil
}

// changePassword applies an ACL password rule, whose first character is how: > adds a password and < removes one; # and
// ! do the same for a hash. Only hashes are stored. As in Redis, adding a password clears the flag nopass.
func (u *User) changePassword(how byte, password []byte) error {
	r, hash := &u.record, string(password)
	if how == '>' || how == '<' {
		hash = Hash(password)
	} else if !placement.IsPasswordHash(hash) {
		return errHash
	}
	at := slices.Index(r.Passwords, hash)
	switch {
	case how == '<' || how == '!':
		if at < 0 {
			return errNoPassword
		}
		r.Passwords = slices.Delete(r.Passwords, at, at+1)
		return nil
	case at < 0:
		r.Passwords = append(r.Passwords, hash)
	}
	r.AnyPassword = false
	return nil
}

// addSelector adds an ACL selector, an independent set of permissions that starts empty. rules is the text between its
// parentheses in ACL SETUSER.
func (u *User) addSelector(rules []byte) error {
	s := newSelector()
	for _, rule := range bytes.Fields(rules) {
		if err := s.apply(string(rule)); err != nil {
			return err
		}
	}
	u.selectors = append(u.selectors, s)
	return nil
}
