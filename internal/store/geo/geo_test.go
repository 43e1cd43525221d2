package geo_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv/internal/store/geo"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestPositions compares with what Redis answers.
func TestPositions(t *testing.T) {
	palermo := geo.Position{Longitude: 13.361389, Latitude: 38.115556}
	catania := geo.Position{Longitude: 15.087269, Latitude: 37.502669}
	if got := palermo.Score(); got != 3479099956230698 {
		t.Errorf("score: got %d", got)
	}
	stored := geo.PositionOf(3479099956230698)
	if got := string(stored.Geohash()); got != "sqc8b49rny0" {
		t.Errorf("geohash: got %s", got)
	}
	if got := geo.Distance(stored, geo.PositionOf(float64(catania.Score()))); math.Abs(got-166274.1516) > 0.0001 {
		t.Errorf("distance: got %f", got)
	}
	if (geo.Position{Latitude: 86}).Valid() || !(geo.Position{Longitude: -180, Latitude: 85}).Valid() {
		t.Error("the map ends at latitude 85.05")
	}
}

// TestScoreRanges draws areas and positions around them. The ranges hold each position of the area once.
func TestScoreRanges(t *testing.T) {
	r := rand.New(rand.NewPCG(require.Seed(t), 0))
	within := 0
	for range 20_000 {
		size := math.Pow(10, 1+5*r.Float64())
		area := geo.Area{
			Center: geo.Position{Longitude: 300*r.Float64() - 150, Latitude: 120*r.Float64() - 60},
			Radius: size, Width: size, Height: size / 2, Box: r.IntN(2) == 0,
		}
		degrees := size / 50_000
		p := geo.Position{
			Longitude: area.Center.Longitude + degrees*(r.Float64()-0.5),
			Latitude:  area.Center.Latitude + degrees*(r.Float64()-0.5),
		}
		if !p.Valid() {
			continue
		}
		score := float64(p.Score())
		if _, contains := area.Contains(geo.PositionOf(score)); !contains {
			continue
		}
		within++
		found := 0
		for _, scores := range area.ScoreRanges() {
			if score >= scores.From && score < scores.To {
				found++
			}
		}
		if found != 1 {
			t.Fatalf("%+v contains %v, whose score is in %d ranges", area, p, found)
		}
	}
	if within < 1000 {
		t.Errorf("only %d positions lay within their area", within)
	}
}
