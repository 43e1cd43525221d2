package server

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/store/syntax"
)

// clientTypes are Redis's types of connections. Only normal and pubsub occur here.
var clientTypes = []string{"normal", "master", "replica", "slave", "pubsub"}

// killFilter selects the connections that CLIENT KILL closes.
type killFilter struct {
	id             int64 // zero: any
	address, local string
	kind           string          // empty: any
	users          map[string]bool // nil: any
	skipMe         bool
	oldest         time.Duration // MAXAGE: younger connections stay; zero: any age
}

// matches reports whether a connection passes all filters of CLIENT KILL that are set: minimum age, type, id, remote
// and local address, and user. The caller applies skipMe.
func (f *killFilter) matches(c *conn) bool {
	if f.oldest > 0 && c.server.config.Now().Sub(c.status.opened) < f.oldest {
		return false
	}
	return (f.kind == "" || f.kind == c.status.kind()) && (f.id == 0 || f.id == int64(c.status.id)) &&
		(f.address == "" || f.address == c.net.RemoteAddr().String()) &&
		(f.local == "" || f.local == c.net.LocalAddr().String()) && (f.users == nil || f.users[c.status.profile().user])
}

// clientKill is CLIENT KILL ip:port, or CLIENT KILL filter value .... Only the first form returns an error if no client
// matches.
func (r *request) clientKill() {
	args := r.Args[2:]
	if len(args) == 1 {
		f := killFilter{address: string(args[0])}
		if r.kill(&f) == 0 {
			r.Fail("No such client")
			return
		}
		r.OK()
		return
	}
	f := killFilter{skipMe: true}
	if len(args)%2 != 0 {
		r.Fail("syntax error")
		return
	}
	for i := 0; i < len(args); i += 2 {
		if refusal := f.parse(args[i], args[i+1], r.users()); refusal != "" {
			r.Fail(refusal)
			return
		}
	}
	r.W.Int(int64(r.kill(&f)))
}

// parse adds one filter of CLIENT KILL, such as USER alice, to f. If the filter is invalid, refusal is the error.
func (f *killFilter) parse(name, value []byte, users *auth.Users) (refusal string) {
	switch strings.ToLower(string(name)) {
	case "id":
		id, ok := syntax.ParseInt(value)
		if !ok || id <= 0 {
			return "client-id should be greater than 0"
		}
		f.id = id
	case "type":
		kind := strings.ToLower(string(value))
		if !slices.Contains(clientTypes, kind) {
			return "Unknown client type '" + control.Printable(value) + "'"
		}
		f.kind = kind
	case "user":
		if f.users = map[string]bool{string(value): true}; users.Find(string(value)) == nil {
			return "No such user '" + control.Printable(value) + "'"
		}
	case "addr":
		f.address = string(value)
	case "laddr":
		f.local = string(value)
	case "maxage":
		seconds, ok := syntax.ParseInt(value)
		if !ok || seconds > math.MaxInt32 {
			return "maxage is not an integer or out of range"
		}
		if seconds <= 0 {
			return "maxage should be greater than 0"
		}
		f.oldest = time.Duration(seconds) * time.Second
	case "skipme":
		f.skipMe = strings.EqualFold(string(value), "yes")
		if !f.skipMe && !strings.EqualFold(string(value), "no") {
			return "syntax error"
		}
	default:
		return "syntax error"
	}
	return ""
}

// kill closes the matching connections and returns their number. Their commands may still be executed. The client's own
// connection closes after the reply.
func (r *request) kill(f *killFilter) int {
	killed := 0
	for _, c := range r.server.connections() {
		switch {
		case !f.matches(c):
			continue
		case c != r.conn:
			if !c.net.abort() {
				continue // it is closed already
			}
		case f.skipMe:
			continue
		default:
			r.closing = true
		}
		killed++
	}
	return killed
}
