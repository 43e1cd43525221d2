package require

import "slices"

// Shrink removes steps as long as the remaining ones still fail, and returns these.
func Shrink[T any](steps []T, fails func([]T) bool) []T {
	for chunk := (len(steps) + 1) / 2; chunk > 0; chunk /= 2 {
		for at := 0; at+chunk <= len(steps); {
			if fewer := slices.Delete(slices.Clone(steps), at, at+chunk); fails(fewer) {
				steps = fewer
			} else {
				at += chunk
			}
		}
	}
	return steps
}
