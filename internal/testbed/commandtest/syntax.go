package commandtest

import "strings"

// Term is a part of a syntax text: a word, or else choices between sequences of terms.
type Term struct {
	Word    string
	Choices [][]Term
	// Optional is set for square brackets, and Repeats if they end with an ellipsis.
	Optional, Repeats bool
}

// ParseSyntax reads a text such as "key value [key value ...] [NX | XX] <LEFT | RIGHT>".
func ParseSyntax(text string) [][]Term {
	for _, mark := range []string{"[", "]", "<", ">", "|"} {
		text = strings.ReplaceAll(text, mark, " "+mark+" ")
	}
	choices, _, _ := parseChoices(strings.Fields(text))
	return choices
}

// parseChoices takes words up to the end of the bracket that they stand in.
func parseChoices(words []string) (choices [][]Term, repeats bool, rest []string) {
	choices = [][]Term{nil}
	for len(words) > 0 {
		word, last := words[0], &choices[len(choices)-1]
		words = words[1:]
		switch word {
		case "[", "<":
			group := Term{Optional: word == "["}
			group.Choices, group.Repeats, words = parseChoices(words)
			*last = append(*last, group)
		case "]", ">":
			return choices, repeats, words
		case "|":
			choices = append(choices, nil)
		case "...":
			repeats = true
		default:
			*last = append(*last, Term{Word: word})
		}
	}
	return choices, repeats, nil
}
