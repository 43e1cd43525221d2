package geo

import "strings"

var units = map[string]float64{"m": 1, "km": 1000, "ft": 0.3048, "mi": 1609.34}

// Unit returns the length of a unit, whose name may be in any case.
func Unit(name string) (metres float64, known bool) {
	metres, known = units[strings.ToLower(name)]
	return metres, known
}
