package httpapi

import (
	"net/url"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command/kata"
)

const (
	// paramTTL of a PUT is how long the key shall exist, as in ttl=30s, or keepTTL.
	paramTTL = "ttl"
	// paramExpires of a PUT is the time at which the key expires, in the format of headerExpires.
	paramExpires = "expires"
	keepTTL      = "keep"

	// headerExpires of an answer is the time at which the key expires; missing: it does not.
	headerExpires = "Kata-Expires"
	// expiresFormat is RFC 3339 with milliseconds.
	expiresFormat = "2006-01-02T15:04:05.000Z07:00"
)

func formatExpires(expireAt int64) string {
	return time.UnixMilli(expireAt).UTC().Format(expiresFormat)
}

// expiryOf returns when a written key shall expire. It refuses what it does not understand: ignoring it could keep data
// that the client wants to expire.
func expiryOf(values url.Values) (kata.Expiry, *katakv.Error) {
	ttl, expires := values[paramTTL], values[paramExpires]
	switch {
	case len(ttl)+len(expires) == 0:
		return kata.Expiry{}, nil
	case len(ttl)+len(expires) > 1:
		return kata.Expiry{}, katakv.Errorf(katakv.CodeInvalid,
			"the time to live is given %d times: send one %s or one %s",
			len(ttl)+len(expires), paramTTL, paramExpires)
	case len(ttl) == 1:
		return parseExpiry(ttl[0], "")
	}
	return parseExpiry("", expires[0])
}

// parseExpiry parses a key's expiry: expires, an RFC 3339 time, if that is not empty, and otherwise ttl, a duration or
// "keep" for the key's existing TTL.
func parseExpiry(ttl, expires string) (e kata.Expiry, failure *katakv.Error) {
	var err error
	switch {
	case ttl == keepTTL:
		e.Keep = true
	case expires != "":
		if e.At, err = time.Parse(time.RFC3339, expires); err != nil || e.At.UnixMilli() <= 0 {
			return e, katakv.Errorf(katakv.CodeInvalid,
				"%s %.40q is invalid: use a time after 1970, such as 2030-01-31T12:00:00Z", paramExpires, expires)
		}
	default:
		if e.In, err = time.ParseDuration(ttl); err != nil || e.In <= 0 {
			return e, katakv.Errorf(katakv.CodeInvalid,
				"%s %.40q is invalid: use a duration such as 500ms, 30s or 24h, or %s",
				paramTTL, ttl, keepTTL)
		}
	}
	return e, nil
}
