package auth

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/api/access"
)

// tokenPrefix begins every token. Passwords made by ACL GENPASS cannot begin like this: they are hexadecimal digits.
const tokenPrefix = "kata1."

// Token returns a signed text by which every node of the cluster recognizes the user, until the given time or until the
// user is changed. It is empty if the map has no key for signing, which it gets with its first user.
//
//	kata1.NAME.SECONDS.MAC    name and MAC in base64, seconds since 1970
func (u *Users) Token(user *access.User, until time.Time) string {
	return u.SessionToken(user, until, "")
}

// SessionToken returns a token that is valid only together with the id of a login session. So it cannot outlast the
// session as a bearer token.
func (u *Users) SessionToken(user *access.User, until time.Time, session string) string {
	if u.clusterMap == nil || len(u.clusterMap.TokenKey) == 0 {
		return ""
	}
	name, seconds := base64.RawURLEncoding.EncodeToString([]byte(user.Name())), strconv.FormatInt(until.Unix(), 10)
	return tokenPrefix + name + "." + seconds + "." + u.mac(user, seconds, session)
}

// IsToken reports whether a text has the form of a token. Otherwise it is a password.
func IsToken(text string) bool { return strings.HasPrefix(text, tokenPrefix) }

// FromToken returns the user of a token from [Users.Token], or nil if the token is invalid or has expired. The
// signature covers the user's version, so any change of the user revokes its tokens.
func (u *Users) FromToken(token string, now time.Time) *access.User {
	return u.FromSessionToken(token, now, "")
}

// FromSessionToken is [Users.FromToken] for a token from [Users.SessionToken].
func (u *Users) FromSessionToken(token string, now time.Time, session string) *access.User {
	parts := strings.Split(token, ".")
	if u.clusterMap == nil || len(u.clusterMap.TokenKey) == 0 || !IsToken(token) || len(parts) != 4 {
		return nil
	}
	name, err := base64.RawURLEncoding.DecodeString(parts[1])
	until, wrong := strconv.ParseInt(parts[2], 10, 64)
	user := u.Find(string(name))
	if err != nil || wrong != nil || user == nil || user.Off() || now.Unix() >= until {
		return nil
	}
	if !hmac.Equal([]byte(u.mac(user, parts[2], session)), []byte(parts[3])) {
		return nil
	}
	return user
}

func (u *Users) mac(user *access.User, seconds, session string) string {
	mac := hmac.New(sha256.New, u.clusterMap.TokenKey)
	_, _ = fmt.Fprintf(mac, "%q %d %s", user.Name(), user.Changed(), seconds) // a hash never fails to write
	if session != "" {
		_, _ = fmt.Fprintf(mac, " %q", session)
	}
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}
