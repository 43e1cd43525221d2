package geo

import (
	"math"

	"github.com/katakv/katakv/internal/base/cast"
)

// The limits of positions, in degrees to both sides of zero.
const (
	MaxLongitude = 180
	MaxLatitude  = 85.05112878 // where the map of the Mercator projection is as high as it is wide
)

const (
	// earthRadius is in metres, as is halfEquator, about half the length of the equator.
	earthRadius = 6372797.560856
	halfEquator = 20037726.37
)

// radian is one degree in radians. It is computed at run time to get the rounding of a 64-bit division, because
// constants in Go are exact.
var radian = func(pi float64) float64 { return pi / 180 }(math.Pi)

// Position is a longitude and a latitude in degrees.
type Position struct{ Longitude, Latitude float64 }

// Valid reports whether a position is within the limits, and so has a score.
func (p Position) Valid() bool {
	return p.Longitude >= -MaxLongitude && p.Longitude <= MaxLongitude &&
		p.Latitude >= -MaxLatitude && p.Latitude <= MaxLatitude
}

// Score returns the number of the smallest cell that contains the position.
func (p Position) Score() uint64 { return cellOf(p, maxCuts, MaxLatitude).number() }

// PositionOf decodes a sorted-set score into a position: the centre of the geohash cell with that number. The bits of
// the score alternate between the cell's column and its row.
func PositionOf(score float64) Position {
	number := cast.Uint64(score)
	west, south, east, north := cell{
		column: everyOther(number >> 1), row: everyOther(number), cuts: maxCuts,
	}.bounds()
	return Position{
		Longitude: min(max((west+east)/2, -MaxLongitude), MaxLongitude),
		Latitude:  min(max((south+north)/2, -MaxLatitude), MaxLatitude),
	}
}

// geohashDigits are the digits of standard geohashes: https://en.wikipedia.org/wiki/Geohash
const geohashDigits = "0123456789bcdefghjkmnpqrstuvwxyz"

// Geohash returns the standard geohash of the position, for which the map extends to the poles. Its cell has enough
// bits for ten digits; the eleventh is always 0, as in Redis.
func (p Position) Geohash() []byte {
	number := cellOf(p, maxCuts, 90).number()
	text := make([]byte, 0, 11)
	for left := 2*maxCuts - 5; left > 0; left -= 5 {
		text = append(text, geohashDigits[number>>left&31])
	}
	return append(text, geohashDigits[0])
}

// Distance returns the distance of two positions in metres, by the haversine formula for a sphere.
func Distance(a, b Position) float64 {
	u := math.Sin((b.Latitude*radian - a.Latitude*radian) / 2)
	v := math.Sin((b.Longitude*radian - a.Longitude*radian) / 2)
	return 2 * earthRadius * math.Asin(math.Sqrt(u*u+math.Cos(a.Latitude*radian)*math.Cos(b.Latitude*radian)*v*v))
}
