package zset

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/cast"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/geo"
	"github.com/katakv/katakv/internal/store/syntax"
)

// geoCommand describes the differences between the commands that search.
type geoCommand struct {
	destinations int // how many keys stand before the one that is read
	// circleArgs is the number of arguments after the key that describe a circle, around a position or a member; 0 if
	// options describe the area.
	circleArgs int
	mayStore   bool // an option may name a key
}

// keys returns the argument positions of the keys of GEORADIUS or GEORADIUSBYMEMBER, for routing and permissions: the
// source key, and the destination after STORE or STOREDIST if there is one. If several options name a destination,
// the last one counts, as it does when the command runs.
func (g geoCommand) keys(args [][]byte) command.KeyPositions {
	places := command.KeyPositions{First: 1, N: 1, Step: 1}
	for i := 2 + g.circleArgs; i+1 < len(args); i++ {
		if syntax.EqualFold(args[i], "store") || syntax.EqualFold(args[i], "storedist") {
			i++
			places.Separate, places.First = 1, i
		}
	}
	return places
}

// geoSearch holds the arguments of a search.
type geoSearch struct {
	area geo.Area
	unit float64 // of what is answered, in metres
	// set is where to look; nil: there is no such key.
	set                                  *SortedSet
	hasCenter, hasShape                  bool // FROMMEMBER or FROMLONLAT was given, and BYRADIUS or BYBOX
	member                               bool // FROMMEMBER
	withDistance, withHash, withPosition bool // what is returned of each member
	count                                int64
	any                                  bool // COUNT ... ANY: stop at the first count members
	order                                int  // 1: the nearest first, -1: last, 0: it does not matter
	edgeTests                            int  // made so far; see maxEdgeTests
	target                               []byte
	byDistance                           bool // STOREDIST: store members with their distance, not their position
}

var (
	errGeoMember = syntax.Invalidf("could not decode requested zset member")
	errGeoCount  = syntax.Invalidf("COUNT must be > 0")
	errGeoAny    = syntax.Invalidf("the ANY argument requires COUNT argument")
)

// Parts of the syntax of commands that search.
const (
	geoOrder     = "[COUNT count [ANY]] [ASC | DESC]"
	geoWith      = "[WITHCOORD] [WITHDIST] [WITHHASH] "
	geoArguments = " <<FROMMEMBER member | FROMLONLAT longitude latitude> <BYRADIUS radius <M | KM | FT | MI> | " +
		"BYBOX width height <M | KM | FT | MI>> | BYPOLYGON num-vertices longitude latitude [longitude latitude ...]> "
	geoStore       = " [STORE destination | STOREDIST destination]"
	aroundPosition = " longitude latitude radius <M | KM | FT | MI> "
	aroundMember   = " member radius <M | KM | FT | MI> "
)

var _ = geoCommands.Add(
	geoSearchSpec("geosearch", -7, "key"+geoArguments+geoOrder+" "+geoWith, "6.2.0",
		"Returns the members in a circle, a box or a polygon", command.SpecReadOnly, geoCommand{}),
	geoSearchSpec("geosearchstore", -8, "destination source"+geoArguments+geoOrder+" [STOREDIST]", "6.2.0",
		"Stores the members in a circle, a box or a polygon, and returns how many there are",
		command.SpecWrite|command.SpecDenyOOM, geoCommand{destinations: 1}).
		With(command.Spec{Access: "OW update;RO access"}),
	geoSearchSpec("georadius", -6, "key"+aroundPosition+geoWith+geoOrder+geoStore, "3.2.0",
		"Like GEOSEARCH with a circle around a position, or GEOSEARCHSTORE",
		command.SpecWrite|command.SpecDenyOOM|command.SpecReturnsValues, geoCommand{circleArgs: 4, mayStore: true}).
		With(command.Spec{Access: "RO access;OW update"}),
	geoSearchSpec("georadius_ro", -6, "key"+aroundPosition+geoWith+geoOrder, "3.2.10",
		"Like GEORADIUS without STORE", command.SpecReadOnly, geoCommand{circleArgs: 4}),
	geoSearchSpec("georadiusbymember", -5, "key"+aroundMember+geoWith+geoOrder+geoStore, "3.2.0",
		"Like GEOSEARCH with a circle around a member, or GEOSEARCHSTORE",
		command.SpecWrite|command.SpecDenyOOM|command.SpecReturnsValues, geoCommand{circleArgs: 3, mayStore: true}).
		With(command.Spec{Access: "RO access;OW update"}),
	geoSearchSpec("georadiusbymember_ro", -5, "key"+aroundMember+geoWith+geoOrder, "3.2.10",
		"Like GEORADIUSBYMEMBER without STORE", command.SpecReadOnly, geoCommand{circleArgs: 3}),
)

// geoSearchSpec returns the command table row of a variant of GEOSEARCH or GEORADIUS. If an option may name a
// destination key (STORE), the keys have no fixed positions, and the row gets a function that finds them.
func geoSearchSpec(
	name string, arity int, syntax, since, summary string, flags command.SpecFlags, g geoCommand,
) *command.Spec {
	s := &command.Spec{
		Name: name, Syntax: syntax, Arity: arity, FirstKey: 1, LastKey: 1 + g.destinations, Step: 1, Flags: flags,
		Since: since, Complexity: "O(N+log(M)) for N of M members around the area", Exec: g.exec, Summary: summary,
	}
	if g.mayStore {
		s.FindKeys, s.StoreAt = g.keys, 2+g.circleArgs
	}
	return s
}

// exec executes all variants of GEOSEARCH and GEORADIUS. It finds the members in an area, and replies with them or
// stores them in a destination key. It parses the arguments only after it has checked the type of the key, so that
// errors come in Redis's order.
func (g geoCommand) exec(tx command.Tx, args [][]byte) command.Reply {
	set, err := openSorted(tx, args[1+g.destinations])
	if err != nil {
		return command.ErrorReply(err)
	}
	s := geoSearch{unit: 1}
	if set.Len() > 0 {
		s.set = set
	}
	if err := g.parse(&s, args); err != nil {
		return command.ErrorReply(err)
	}
	found := s.search()
	// A polygon search that needs too much CPU time stops early, so its result is incomplete.
	if s.edgeTests > maxEdgeTests {
		return command.ErrorReply(errPolygonCost)
	}
	if s.target == nil {
		return s.reply(tx, found)
	}
	event, elements := "geosearchstore", make([]Scored, len(found))
	if g.circleArgs > 0 {
		event = "georadiusstore"
	}
	for i, f := range found {
		elements[i] = Scored{Member: f.Member, Score: f.Score}
		if s.byDistance {
			elements[i].Score = f.metres / s.unit
		}
	}
	return storeScored(tx, s.target, elements, event)
}

// parse parses the arguments of a GEOSEARCH or GEORADIUS variant into s: first the circle, for the commands that give
// it by position, and then the options.
func (g geoCommand) parse(s *geoSearch, args [][]byte) (err *katakv.Error) {
	rest := args[2+g.destinations:]
	switch g.circleArgs {
	case 4: // GEORADIUS: longitude, latitude, radius, unit
		if err = s.parseCenter(rest); err == nil {
			err = s.parseRadius(rest[2:])
		}
	case 3: // GEORADIUSBYMEMBER: member, radius, unit; a missing key gives an empty result, not an error
		if s.set != nil {
			if err = s.centerOnMember(rest[0]); err == nil {
				err = s.parseRadius(rest[1:])
			}
		}
	}
	if err != nil {
		return err
	}
	if g.destinations > 0 {
		s.target = args[1]
	}
	for rest = rest[g.circleArgs:]; len(rest) > 0; {
		taken, err := s.option(g, rest)
		if err != nil {
			return err
		}
		rest = rest[taken:]
	}
	return s.check(g, args[0])
}

// check rejects invalid combinations of geo search options, with Redis's messages, once all are parsed. name is the
// command's name. It also sets the default order.
func (s *geoSearch) check(g geoCommand, name []byte) *katakv.Error {
	storing := "STORE option in GEORADIUS"
	if g.destinations > 0 {
		storing = "GEOSEARCHSTORE"
	}
	switch {
	case s.target != nil && (s.withDistance || s.withHash || s.withPosition):
		return syntax.Invalidf("%s is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
			storing)
	case g.circleArgs == 0 && !s.hasCenter:
		return syntax.Invalidf("exactly one of FROMMEMBER or FROMLONLAT can be specified for %s",
			name)
	case g.circleArgs == 0 && !s.hasShape:
		return syntax.Invalidf("exactly one of BYRADIUS and BYBOX can be specified for %s", name)
	case s.any && s.count == 0:
		return errGeoAny
	}
	// COUNT without ANY means the nearest members, so the result must be sorted before it is truncated.
	if s.count > 0 && !s.any && s.order == 0 {
		s.order = 1
	}
	return nil
}

// option parses one option of GEOSEARCH or GEORADIUS from the start of args, and returns how many arguments it
// consumed. An option that the command does not allow, that lacks arguments, or that conflicts with an earlier one
// (such as FROMMEMBER with FROMLONLAT) matches no case, and so is a syntax error.
func (s *geoSearch) option(g geoCommand, args [][]byte) (taken int, err *katakv.Error) {
	optionsGiveArea, more := g.circleArgs == 0 && s.area.Vertices == nil, len(args)-1
	switch word := args[0]; {
	case syntax.EqualFold(word, "withdist"):
		s.withDistance = true
	case syntax.EqualFold(word, "withhash"):
		s.withHash = true
	case syntax.EqualFold(word, "withcoord"):
		s.withPosition = true
	case syntax.EqualFold(word, "any"):
		s.any = true
	case syntax.EqualFold(word, "asc"):
		s.order = 1
	case syntax.EqualFold(word, "desc"):
		s.order = -1
	case syntax.EqualFold(word, "count") && more >= 1:
		s.count, err = syntax.ParseAtLeast(args[1], 1, errGeoCount)
		return 2, err
	case (syntax.EqualFold(word, "store") || syntax.EqualFold(word, "storedist")) && more >= 1 && g.mayStore:
		s.target, s.byDistance = args[1], syntax.EqualFold(word, "storedist")
		return 2, nil
	case syntax.EqualFold(word, "storedist") && g.destinations > 0:
		s.byDistance = true
	case syntax.EqualFold(word, "frommember") && more >= 1 && optionsGiveArea && (s.member || !s.hasCenter):
		s.hasCenter, s.member = true, true
		if s.set != nil {
			err = s.centerOnMember(args[1])
		}
		return 2, err
	case syntax.EqualFold(word, "fromlonlat") && more >= 2 && optionsGiveArea && !s.member:
		s.hasCenter = true
		return 3, s.parseCenter(args[1:])
	case syntax.EqualFold(word, "byradius") && more >= 2 && optionsGiveArea && !s.area.Box:
		s.hasShape = true
		return 3, s.parseRadius(args[1:])
	case syntax.EqualFold(word, "bybox") && more >= 3 && optionsGiveArea && (s.area.Box || !s.hasShape):
		s.hasShape = true
		return 4, s.parseBox(args[1:])
	case syntax.EqualFold(word, "bypolygon") && more >= 2 && optionsGiveArea && !s.hasCenter && !s.hasShape:
		s.hasCenter, s.hasShape = true, true
		err = s.parsePolygon(args[1:])
		return 2 + 2*len(s.area.Vertices), err
	default:
		return 0, syntax.ErrSyntax
	}
	return 1, nil
}

func (s *geoSearch) parseCenter(args [][]byte) (err *katakv.Error) {
	s.area.Center, err = parsePosition(args)
	return err
}

// centerOnMember centers a geo search on a member of the set, for FROMMEMBER and GEORADIUSBYMEMBER. The member's score
// is the geohash of its position. A missing member is an error.
func (s *geoSearch) centerOnMember(member []byte) *katakv.Error {
	score, found := s.set.Score(member)
	if !found {
		return errGeoMember
	}
	s.area.Center = geo.PositionOf(score)
	return nil
}

// parseRadius parses the radius and unit of a geo search. It stores the radius in metres, and keeps the unit for the
// distances in the reply.
func (s *geoSearch) parseRadius(args [][]byte) (err *katakv.Error) {
	radius, ok := syntax.ParseDouble(args[0])
	switch {
	case !ok:
		return syntax.Invalidf("need numeric radius")
	case radius < 0:
		return syntax.Invalidf("radius cannot be negative")
	}
	s.unit, err = parseUnitOfLength(args[1])
	s.area.Radius = radius * s.unit
	return err
}

// parseBox parses the width, height and unit of BYBOX. It stores the size in metres, and keeps the unit for the
// distances in the reply.
func (s *geoSearch) parseBox(args [][]byte) (err *katakv.Error) {
	width, ok := syntax.ParseDouble(args[0])
	if !ok {
		return syntax.Invalidf("need numeric width")
	}
	height, ok := syntax.ParseDouble(args[1])
	switch {
	case !ok:
		return syntax.Invalidf("need numeric height")
	case height < 0 || width < 0:
		return syntax.Invalidf("height or width cannot be negative")
	}
	s.unit, err = parseUnitOfLength(args[2])
	s.area.Box, s.area.Width, s.area.Height = true, width*s.unit, height*s.unit
	return err
}

// parsePolygon parses the arguments of GEOSEARCH BYPOLYGON, a vertex count and that many pairs of longitude and
// latitude, and makes the polygon the search area. The count is checked against the arguments before it sizes an
// allocation.
func (s *geoSearch) parsePolygon(args [][]byte) (err *katakv.Error) {
	n, ok := syntax.ParseInt(args[0])
	switch {
	case !ok:
		return syntax.Invalidf("invalid number of vertices")
	case n < 3 || n > int64(len(args)-1)/2:
		return syntax.Invalidf("GEOSEARCH BYPOLYGON must have at least 3 vertices")
	}
	vertices := make([]geo.Position, n)
	for i := range vertices {
		if vertices[i], err = parsePosition(args[1+2*i:]); err != nil {
			return err
		}
	}
	s.area = geo.Polygon(vertices)
	return nil
}

// maxEdgeTests bounds the vertices of a polygon times the members around it, to some tenths of a second of CPU time.
const maxEdgeTests = 200_000_000

var errPolygonCost = katakv.Errorf(katakv.CodeTooLarge,
	"the vertices times the members around the polygon exceed %d: simplify or divide the polygon", maxEdgeTests)

// geoMatch is a member in the area and its distance from the centre.
type geoMatch struct {
	Scored
	metres float64
}

// search returns the members within the area, sorted by distance if an order is set, and at most COUNT. Scores are
// geohashes, so it scans the score ranges that cover the area, and tests each candidate against the exact shape. It
// stops early once COUNT ANY is satisfied, or a polygon has cost more than maxEdgeTests.
func (s *geoSearch) search() []geoMatch {
	var found []geoMatch
	if s.set == nil {
		return nil
	}
	defer s.set.store.Pass(s.set.store.Pass(true))
	enough := func() bool { return s.any && int64(len(found)) >= s.count || s.edgeTests > maxEdgeTests }
	for _, scores := range s.area.ScoreRanges() {
		if enough() {
			break
		}
		from, to := BeforeScore(scores.From), BeforeScore(scores.To)
		s.set.Visit(Range{From: from, To: to, Limit: -1}, func(e Scored) bool {
			if metres, within := s.area.Contains(geo.PositionOf(e.Score)); within {
				found = s.add(found, geoMatch{e, metres})
			}
			s.edgeTests += len(s.area.Vertices)
			return !enough()
		})
	}
	if !s.set.CanRead(0) { // the scan exceeded a limit, so the command fails anyway
		return nil
	}
	return s.best(found)
}

// add appends a copy of a match. With COUNT it drops the matches that cannot be among the best, once they are as many.
func (s *geoSearch) add(found []geoMatch, match geoMatch) []geoMatch {
	if s.count > 0 && int64(len(found)/2) >= s.count {
		for _, dropped := range found[len(s.best(found)):] {
			s.set.store.Hold(-scoredBytes - len(dropped.Member))
		}
		found = found[:s.count]
	}
	s.set.store.Hold(scoredBytes + len(match.Member)) // a refusal ends the scan
	match.Member = append([]byte{}, match.Member...)
	return append(found, match)
}

// best sorts matches by distance if an order is set, and returns the first COUNT.
func (s *geoSearch) best(found []geoMatch) []geoMatch {
	if s.order != 0 {
		slices.SortStableFunc(found, func(a, b geoMatch) int { return s.order * cmp.Compare(a.metres, b.metres) })
	}
	if s.count > 0 {
		found = found[:min(s.count, int64(len(found)))]
	}
	return found
}

// reply builds the reply of a geo search. Each match is a plain member name, or with WITHDIST, WITHHASH or WITHCOORD
// an array of the name and those values. Their order is fixed, as in Redis, whatever the order of the options.
func (s *geoSearch) reply(tx command.Tx, found []geoMatch) command.Reply {
	array := command.NewArray(tx, command.ReplyArray, len(found))
	for _, f := range found {
		if !s.withDistance && !s.withHash && !s.withPosition {
			array.Add(command.BulkReply(f.Member))
			continue
		}
		parts := []command.Reply{command.BulkReply(f.Member)}
		if s.withDistance {
			parts = append(parts, command.BulkReply(formatFixed(f.metres/s.unit, 4)))
		}
		if s.withHash {
			parts = append(parts, command.IntReply(cast.Int64(f.Score)))
		}
		if s.withPosition {
			parts = append(parts, positionReply(geo.PositionOf(f.Score)))
		}
		array.Add(command.Reply{Kind: command.ReplyArray, Array: parts})
	}
	return array.Reply()
}
