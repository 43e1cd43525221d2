package placement

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/katakv/katakv"
)

const (
	// MaxUsers bounds the users of a map, which every node holds in memory. Users are people and applications, not the
	// customers of an application.
	MaxUsers = 1000

	// MaxUserNameBytes keeps names short enough for a table.
	MaxUserNameBytes = 128

	// MaxPasswords allows for several clients that change their passwords one after the other.
	MaxPasswords = 32

	// MaxRulesBytes bounds the text of a user's rules: some hundred patterns.
	MaxRulesBytes = 16 << 10

	// TokenKeyBytes is the length of [Map.TokenKey].
	TokenKeyBytes = 32

	// hashDigits is the length of a SHA-256 hash in hexadecimal digits.
	hashDigits = 64
)

// User is an account with its permissions.
type User struct {
	Name string `json:"name"`
	// Since is the epoch of the map in which the user appeared. It distinguishes the user from an earlier one of the
	// same name. Changed is the epoch of the user's last change. [ChangeUsers] sets both.
	Since   katakv.Epoch `json:"since"`
	Changed katakv.Epoch `json:"changed"`

	// Off keeps the user from authenticating.
	Off bool `json:"off,omitempty"`
	// AnyPassword lets the user authenticate with any password, or none.
	AnyPassword bool `json:"anyPassword,omitempty"`
	// Passwords are SHA-256 hashes in lower-case hexadecimal digits. Any one of the passwords is enough.
	Passwords []string `json:"passwords,omitempty"`
	// Rules are permissions in the syntax of Redis ACLs. The first element has the user's own rules, each other one a
	// selector; a command is allowed if any single element allows it. They are bytes because patterns of keys may hold
	// any bytes.
	Rules [][]byte `json:"rules"`
}

// User returns the user of that name, or nil.
func (m *Map) User(name string) *User {
	if i, ok := m.findUser(name); ok {
		return &m.Users[i]
	}
	return nil
}

func (m *Map) findUser(name string) (int, bool) {
	return slices.BinarySearchFunc(m.Users, name,
		func(u User, name string) int { return strings.Compare(u.Name, name) })
}

// CheckUserName returns an error unless the name is one printable word.
func CheckUserName(name string) error {
	if name == "" || len(name) > MaxUserNameBytes {
		return fmt.Errorf("a user name must have 1 to %d bytes", MaxUserNameBytes)
	}
	if !utf8.ValidString(name) ||
		strings.ContainsFunc(name, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }) {
		return errors.New("a user name must have no spaces or unprintable characters")
	}
	return nil
}

// validateUsers checks that users are sorted, valid and not too many, and the size of the token key.
func (m *Map) validateUsers() error {
	if n := len(m.TokenKey); n != 0 && n != TokenKeyBytes {
		return fmt.Errorf("a token key of %d bytes, want %d", n, TokenKeyBytes)
	}
	if len(m.Users) > MaxUsers {
		return fmt.Errorf("%d users, want %d at most", len(m.Users), MaxUsers)
	}
	for i := range m.Users {
		u := &m.Users[i]
		if i > 0 && u.Name <= m.Users[i-1].Name {
			return fmt.Errorf("user %q does not follow %q", u.Name, m.Users[i-1].Name)
		}
		if err := u.validate(); err != nil {
			return fmt.Errorf("user %.150q: %w", u.Name, err)
		}
	}
	return nil
}

// validate checks names, sizes and the form of hashes. Package access, which knows the commands, checks the rules.
func (u *User) validate() error {
	if err := CheckUserName(u.Name); err != nil {
		return err
	}
	if len(u.Passwords) > MaxPasswords {
		return fmt.Errorf("%d passwords, want %d at most", len(u.Passwords), MaxPasswords)
	}
	for _, hash := range u.Passwords {
		if !IsPasswordHash(hash) {
			return errors.New("a password is not stored as a hash")
		}
	}
	size := 0
	for _, rules := range u.Rules {
		size += len(rules) + 1
	}
	if len(u.Rules) == 0 || size > MaxRulesBytes {
		return fmt.Errorf("%d bytes of rules, want 1 to %d", size, MaxRulesBytes)
	}
	return nil
}

// IsPasswordHash reports whether text has the form of the hashes in [User.Passwords].
func IsPasswordHash(text string) bool {
	return len(text) == hashDigits && strings.Trim(text, "0123456789abcdef") == ""
}
