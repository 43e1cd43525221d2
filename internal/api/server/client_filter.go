package server

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/syntax"
)

// clientTypes are Redis's types of connections. Only normal and pubsub occur here.
var clientTypes = []string{"normal", "master", "replica", "slave", "pubsub"}

type clientIDs map[uint64]bool

// clientFilter selects the connections of a CLIENT command. A zero field matches all. It is sent between nodes, so its
// fields keep their names.
type clientFilter struct {
	IDs clientIDs
	// Address and Local have at most one element, which may be empty.
	Address, Local []string
	Type           string
	Users          map[string]bool
	MinAge         time.Duration // MAXAGE: younger connections stay
	// Node and SkipMe are left to the caller of selectFrom.
	Node   katakv.NodeID
	SkipMe bool
}

// selectFrom returns the connections of a port that pass the filter, sorted by id.
func (f *clientFilter) selectFrom(s *Server) (selected []*conn) {
	if f.IDs == nil {
		selected = s.connections()
	}
	for _, id := range slices.Sorted(maps.Keys(f.IDs)) {
		if c := s.connection(id); c != nil {
			selected = append(selected, c)
		}
	}
	now := s.config.Now()
	return slices.DeleteFunc(selected, func(c *conn) bool { return !f.matches(&c.status, now) })
}

func (f *clientFilter) matches(c *clientStatus, now time.Time) bool {
	switch {
	case f.MinAge > 0 && now.Sub(c.opened) < f.MinAge,
		f.Type != "" && f.Type != c.kind(),
		f.Address != nil && f.Address[0] != c.net.RemoteAddr().String(),
		f.Local != nil && f.Local[0] != c.net.LocalAddr().String(),
		f.Users != nil && !f.Users[c.profile().user]:
		return false
	}
	return true
}

// named returns how many connections the filter names by id or address. Those are looked for on all nodes.
func (f *clientFilter) named() int {
	return max(len(f.IDs), len(f.Address))
}

// parseList reads the options of CLIENT LIST: NODE, and then TYPE or ID. If they are wrong, refusal is the error.
func (f *clientFilter) parseList(r *request) (refusal string) {
	args := r.Args[2:]
	if len(args) >= 2 && control.EqualFold(args[0], "node") {
		refusal, args = f.parseNode(args[1], r.Topology), args[2:]
	}
	switch {
	case refusal != "" || len(args) == 0:
		return refusal
	case len(args) == 2 && control.EqualFold(args[0], "type"):
		return f.parse(r, args[0], args[1])
	case len(args) == 1 || !control.EqualFold(args[0], "id"):
		return "syntax error"
	}
	f.IDs = make(clientIDs)
	for _, arg := range args[1:] {
		id, ok := syntax.ParseInt(arg)
		if !ok {
			return "Invalid client ID"
		}
		f.IDs[uint64(id)] = true
	}
	return ""
}

// parseNode reads the value of NODE: MYSELF, or a node's id as "2" or "n2".
func (f *clientFilter) parseNode(value []byte, t *router.Topology) (refusal string) {
	if control.EqualFold(value, "myself") {
		f.Node = t.Self
		return ""
	}
	id, err := strconv.ParseUint(strings.TrimPrefix(string(value), "n"), 10, 64)
	f.Node = katakv.NodeID(id)
	if err != nil || t.Map == nil || t.Map.Node(f.Node) == nil {
		return "No such node '" + control.Printable(value) + "': use MYSELF, or an id from `katakv status`"
	}
	return ""
}

// parse adds one filter of CLIENT KILL, such as USER alice, to f. If the filter is invalid, refusal is the error.
func (f *clientFilter) parse(r *request, name, value []byte) (refusal string) {
	switch strings.ToLower(string(name)) {
	case "id":
		id, ok := syntax.ParseInt(value)
		if !ok || id <= 0 {
			return "client-id should be greater than 0"
		}
		f.IDs = clientIDs{uint64(id): true}
	case "type":
		kind := strings.ToLower(string(value))
		if !slices.Contains(clientTypes, kind) {
			return "Unknown client type '" + control.Printable(value) + "'"
		}
		f.Type = kind
	case "user":
		if r.identity.users().Find(string(value)) == nil {
			return "No such user '" + control.Printable(value) + "'"
		}
		f.Users = map[string]bool{string(value): true}
	case "addr":
		f.Address = []string{string(value)}
	case "laddr":
		f.Local = []string{string(value)}
	case "maxage":
		seconds, ok := syntax.ParseInt(value)
		if !ok || seconds > math.MaxInt32 {
			return "maxage is not an integer or out of range"
		}
		if seconds <= 0 {
			return "maxage should be greater than 0"
		}
		f.MinAge = time.Duration(seconds) * time.Second
	case "node":
		return f.parseNode(value, r.Topology)
	case "skipme":
		f.SkipMe = strings.EqualFold(string(value), "yes")
		if !f.SkipMe && !strings.EqualFold(string(value), "no") {
			return "syntax error"
		}
	default:
		return "syntax error"
	}
	return ""
}
