package geo

import (
	"math"
	"slices"
)

// Polygon returns the area within at least three vertices. As in Valkey, edges are straight in longitude and latitude,
// and distances are measured from the mean of the vertices on the sphere.
func Polygon(vertices []Position) Area {
	var x, y, z float64
	for _, v := range vertices {
		longitude, latitude := v.Longitude*radian, v.Latitude*radian
		x += math.Cos(latitude) * math.Cos(longitude)
		y += math.Cos(latitude) * math.Sin(longitude)
		z += math.Sin(latitude)
	}
	center := Position{math.Atan2(y, x) / radian, math.Atan2(z, math.Hypot(x, y)) / radian}
	return Area{Center: center, Vertices: vertices}
}

// encloses reports whether p lies inside the polygon, by ray casting: a ray from p to the east then crosses an odd
// number of edges.
func (a *Area) encloses(p Position) (odd bool) {
	from := a.Vertices[len(a.Vertices)-1]
	for _, to := range a.Vertices {
		// Only an edge with one end on each side of p's latitude can cross the ray. It does if it passes east of p.
		if from.Latitude > p.Latitude != (to.Latitude > p.Latitude) {
			share := (p.Latitude - to.Latitude) / (from.Latitude - to.Latitude)
			odd = odd != (p.Longitude < to.Longitude+share*(from.Longitude-to.Longitude))
		}
		from = to
	}
	return odd
}

// maxPolygonCells bounds the cells that are searched for a polygon. Each costs a seek; more would fit it more closely.
const maxPolygonCells = 16

// polygonCells returns the geohash cells that a search of the polygon must scan. It uses the highest precision at which
// at most maxPolygonCells cells cover the polygon's bounding box.
func (a *Area) polygonCells() (cells []cell) {
	low, high := a.Vertices[0], a.Vertices[0]
	for _, v := range a.Vertices {
		low = Position{min(low.Longitude, v.Longitude), min(low.Latitude, v.Latitude)}
		high = Position{max(high.Longitude, v.Longitude), max(high.Latitude, v.Latitude)}
	}
	for cuts := maxCuts; ; cuts-- {
		first, last := cellOf(low, cuts, MaxLatitude), cellOf(high, cuts, MaxLatitude)
		columns, rows := int(last.column-first.column)+1, int(last.row-first.row)+1
		if columns > maxPolygonCells/rows {
			continue
		}
		for i := range columns * rows {
			if c := first.neighbor(i%columns, i/columns); !slices.Contains(cells, c) { // the map wraps around
				cells = append(cells, c)
			}
		}
		return cells
	}
}
