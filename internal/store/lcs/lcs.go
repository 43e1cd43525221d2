package lcs

// Length returns the length of the longest common subsequence of two strings.
func Length(a, b []byte) int { return newAlignment(a, b).length }

// Match is a run of Size equal bytes, which begins at position A of one string and at position B of the other.
type Match struct{ A, B, Size int }

// Common returns the longest common subsequence of two strings, and the matches that it consists of, the last
// one first. If there are several of the same length, it chooses the same as Redis.
func Common(a, b []byte) (common []byte, matches []Match) {
	c := newAlignment(a, b)
	common = make([]byte, c.length)
	left := c.length
	// Backtrack from the ends of both strings. A tie skips the byte of b, as in Redis.
	for i, j := len(a), len(b); left > 0; {
		switch {
		case a[i-1] == b[j-1]:
			i, j, left = i-1, j-1, left-1
			common[left] = a[i]
			if last := len(matches) - 1; last >= 0 && matches[last].A == i+1 && matches[last].B == j+1 {
				matches[last] = Match{i, j, matches[last].Size + 1}
			} else {
				matches = append(matches, Match{i, j, 1})
			}
		case c.needs(i-1, j-1):
			i--
		default:
			j--
		}
	}
	return common, matches
}
