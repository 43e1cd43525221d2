package zset

import (
	"math"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/geo"
	"github.com/katakv/katakv/internal/store/syntax"
)

var errUnit = syntax.Invalidf("unsupported unit provided. please use M, KM, FT, MI")

// parseUnitOfLength returns the length of a unit in metres.
func parseUnitOfLength(word []byte) (float64, *katakv.Error) {
	if metres, known := geo.Unit(string(word)); known {
		return metres, nil
	}
	return 0, errUnit
}

// parsePosition parses the longitude and latitude at the start of args, and rejects coordinates outside the valid
// range. The error prints them with six decimal places, as Redis does.
func parsePosition(args [][]byte) (p geo.Position, err *katakv.Error) {
	var ok, also bool
	p.Longitude, ok = syntax.ParseDouble(args[0])
	p.Latitude, also = syntax.ParseDouble(args[1])
	switch {
	case !ok || !also:
		return p, syntax.ErrNotFloat
	case !p.Valid():
		text := func(x float64) string { return string(formatFixed(x, 6)) }
		return p, syntax.Invalidf("invalid longitude,latitude pair %s,%s",
			text(p.Longitude), text(p.Latitude))
	}
	return p, nil
}

// formatFixed formats a number with the given number of decimal places, as C does.
func formatFixed(x float64, digits int) []byte {
	if math.IsInf(x, 0) {
		return syntax.FormatScore(x)
	}
	return strconv.AppendFloat(nil, x, 'f', digits, 64)
}

// parseGeoAdd converts the arguments of GEOADD into those of ZADD. A geospatial index is a sorted set whose scores
// are geohashes, so each longitude and latitude becomes a score, in the text form that ZADD parses.
func parseGeoAdd(args [][]byte) (o sortedAddOptions, err *katakv.Error) {
	rest := args[2:]
options:
	for ; len(rest) > 0; rest = rest[1:] {
		switch {
		case syntax.EqualFold(rest[0], "nx"):
			o.onlyNew = true
		case syntax.EqualFold(rest[0], "xx"):
			o.onlyOld = true
		case syntax.EqualFold(rest[0], "ch"):
			o.changes = true
		default:
			break options
		}
	}
	if len(rest)%3 != 0 || o.onlyNew && o.onlyOld {
		return o, syntax.ErrSyntax
	}
	for ; len(rest) > 0; rest = rest[3:] {
		p, err := parsePosition(rest)
		if err != nil {
			return o, err
		}
		score := strconv.AppendUint(nil, p.Score(), 10)
		o.pairs = append(o.pairs, score, rest[2])
	}
	if len(o.pairs) == 0 {
		return o, syntax.ErrSyntax
	}
	return o, nil
}

var _ = geoCommands.Add(&command.Spec{
	Name: "geoadd", Syntax: "key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]", Arity: -5,
	Flags: command.SpecWrite | command.SpecDenyOOM, Since: "3.2.0",
	Complexity: "O(N*log(M)) for N members in a set of M", Access: "RW update", Exec: geoAdd,
	Options: syntax.Check(parseGeoAdd),
	Summary: "Adds members to a geospatial index, and returns how many are new, or with CH have moved as well",
})

func geoAdd(tx command.Tx, args [][]byte) command.Reply {
	o, _ := parseGeoAdd(args)
	return o.add(tx, args[1])
}

// checkGeoDistance validates the arguments of GEODIST: a key, two members, and an optional unit of length.
func checkGeoDistance(args [][]byte) *katakv.Error {
	switch len(args) {
	case 4:
		return nil
	case 5:
		_, err := parseUnitOfLength(args[4])
		return err
	}
	return syntax.ErrSyntax
}

var _ = geoCommands.Add(&command.Spec{
	Name: "geodist", Syntax: "key member1 member2 [M | KM | FT | MI]", Arity: -4, Flags: command.SpecReadOnly,
	Since: "3.2.0", Complexity: "O(1)", Exec: openSorted.Then(geoDistance), Options: checkGeoDistance,
	Summary: "Returns how far two members are from each other",
})

// geoDistance executes GEODIST: it decodes the positions of two members from their scores, and replies with their
// distance in the requested unit, metres by default, with four decimal places as in Redis. The reply is nil if a
// member is missing.
func geoDistance(_ command.Tx, args [][]byte, s *SortedSet) command.Reply {
	unit := 1.0
	if len(args) == 5 {
		unit, _ = parseUnitOfLength(args[4])
	}
	one, found := s.Score(args[2])
	other, also := s.Score(args[3])
	if !found || !also {
		return command.Reply{}
	}
	return command.BulkReply(formatFixed(geo.Distance(geo.PositionOf(one), geo.PositionOf(other))/unit, 4))
}

var _ = geoCommands.Add(&command.Spec{
	Name: "geohash", Syntax: "key [member [member ...]]", Arity: -2, Flags: command.SpecReadOnly,
	Since: "3.2.0", Complexity: "O(N) for N members",
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		return eachPosition(tx, args, func(p geo.Position) command.Reply { return command.BulkReply(p.Geohash()) },
			command.Reply{})
	},
	Summary: "Returns the positions of members as geohashes of eleven letters",
})

var _ = geoCommands.Add(&command.Spec{
	Name: "geopos", Syntax: "key [member [member ...]]", Arity: -2, Flags: command.SpecReadOnly,
	Since: "3.2.0", Complexity: "O(N) for N members",
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		return eachPosition(tx, args, positionReply, command.Reply{Kind: command.ReplyNilArray})
	},
	Summary: "Returns the longitudes and latitudes of members",
})

// eachPosition executes GEOPOS and GEOHASH. For each member in args, it decodes the position from the member's score
// and formats it with replyFor. A missing member gets the reply absent, which differs between the two commands.
func eachPosition(
	tx command.Tx, args [][]byte, replyFor func(geo.Position) command.Reply, absent command.Reply,
) command.Reply {
	s, err := openSorted(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	array := make([]command.Reply, len(args)-2)
	for i, member := range args[2:] {
		array[i] = absent
		if score, found := s.Score(member); found {
			array[i] = replyFor(geo.PositionOf(score))
		}
	}
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

func positionReply(p geo.Position) command.Reply {
	degrees := func(x float64) command.Reply {
		return command.Reply{Kind: command.ReplyDouble, Bulk: syntax.FormatScore(x)}
	}
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{degrees(p.Longitude), degrees(p.Latitude)}}
}
