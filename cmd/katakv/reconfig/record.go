package reconfig

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"

	"github.com/katakv/katakv/internal/api/access"
)

// Record describes a [Configuration] well enough to find its changes. It has only salted digests of the users.
type Record struct {
	Salt         string `json:"salt"`
	PasswordOnly bool   `json:"passwordOnly,omitempty"`
	// Users has the names in hexadecimal digits as keys, because JSON would alter a name that is not UTF-8.
	Users      map[string]UserDigests `json:"users"`
	Directives map[string]string      `json:"directives"`
}

// UserDigests stand for the two items of a user.
type UserDigests struct {
	Passwords   string `json:"passwords"`
	Permissions string `json:"permissions"`
}

// Record returns the record of the configuration. The salt must be random.
func (c *Configuration) Record(salt string) *Record {
	r := Record{Salt: salt, PasswordOnly: c.PasswordOnly, Directives: map[string]string{}}
	for _, d := range c.Directives {
		r.Directives[d.Name] = d.Value
	}
	return r.WithUsers(c.Users)
}

// WithUsers returns a copy of the record with other users.
func (r Record) WithUsers(users []*access.User) *Record {
	r.Users = map[string]UserDigests{}
	for _, user := range users {
		r.Users[userKey(user.Name())] = r.digests(user)
	}
	return &r
}

func userKey(name string) string { return hex.EncodeToString([]byte(name)) }

func (r Record) digests(user *access.User) UserDigests {
	u := user.Record()
	slices.Sort(u.Passwords)
	return UserDigests{
		Passwords:   digest(r.Salt, u.AnyPassword, u.Passwords),
		Permissions: digest(r.Salt, u.Off, u.Rules),
	}
}

func digest[T string | []byte](salt string, flag bool, list []T) string {
	sum := hmac.New(sha256.New, []byte(salt))
	encoder := json.NewEncoder(sum)
	_ = encoder.Encode(flag) // these types always encode, and a hash accepts all writes
	for _, element := range list {
		_ = encoder.Encode(element)
	}
	return hex.EncodeToString(sum.Sum(nil))
}
