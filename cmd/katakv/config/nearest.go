package config

// Nearest returns the candidate that is most similar to a mistyped word, or "" if none is similar.
func Nearest(word string, candidates []string) string {
	best, bestDistance := "", len(word)/3+2 // a third of the letters may be wrong
	for _, c := range candidates {
		if d := distance(word, c); d < bestDistance {
			best, bestDistance = c, d
		}
	}
	return best
}

// distance returns the Levenshtein distance between two words: the least number of bytes to insert, delete or
// substitute. Nearest uses it to suggest a name for a misspelled one.
func distance(a, b string) int {
	// Only one row of the distance matrix is kept. diagonal saves the previous row's cell before it is overwritten.
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			diagonal, row[j+1] = row[j+1], min(diagonal+cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
