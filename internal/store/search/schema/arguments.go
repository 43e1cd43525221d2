package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/syntax"
)

// arguments reads the words of a command. After the first error there are none left, so that all loops end.
type arguments struct {
	rest [][]byte
	err  error
}

func (a *arguments) fail(err error) {
	if a.err == nil && err != nil {
		a.rest, a.err = nil, err
	}
}

func (a *arguments) invalid(format string, words ...string) {
	printable := make([]any, len(words))
	for i, word := range words {
		printable[i] = syntax.Printable([]byte(word))
	}
	a.fail(syntax.Invalidf(format, printable...))
}

func (a *arguments) unsupported(what, advice string) {
	a.fail(katakv.Errorf(katakv.CodeUnsupported, "%s is not supported: %s", what, advice))
}

// is reports whether the i-th remaining word is a keyword.
func (a *arguments) is(i int, keyword string) bool {
	return i < len(a.rest) && len(a.rest[i]) == len(keyword) && strings.EqualFold(string(a.rest[i]), keyword)
}

func (a *arguments) accept(keyword string) bool {
	found := a.is(0, keyword)
	if found {
		a.rest = a.rest[1:]
	}
	return found
}

// next consumes and returns the next argument, as the value of an option. If there is none, it records an error that
// names the option.
func (a *arguments) next(option string) string {
	if len(a.rest) == 0 {
		a.invalid("Bad arguments for %s: Expected an argument, but none provided", option)
		return ""
	}
	word := string(a.rest[0])
	a.rest = a.rest[1:]
	return word
}

// integer consumes the value of an option, which must be an integer from least to most. Otherwise it records an error
// and returns zero.
func (a *arguments) integer(option string, least, most int) int {
	n, ok := syntax.ParseWholeNumber([]byte(a.next(option)))
	if !ok || n < int64(least) || n > int64(most) {
		a.fail(syntax.Invalidf("Bad arguments for %s: expected an integer from %d to %d", option, least, most))
		return 0
	}
	return int(n)
}

func (a *arguments) float(option string, most float64) float64 {
	f, ok := syntax.ParseDouble([]byte(a.next(option)))
	if !ok || f < 0 || f > most {
		a.fail(syntax.Invalidf("Bad arguments for %s: expected a number from 0 to %v", option, most))
	}
	return f
}

// list reads a count and that many words.
func (a *arguments) list(option string) []string {
	words := make([]string, a.integer(option, 0, len(a.rest)-1))
	for i := range words {
		words[i] = a.next(option)
	}
	return words
}

// choose reads the name of one of the choices.
func choose[T fmt.Stringer](a *arguments, option string, choices ...T) T {
	i := slices.IndexFunc(choices, func(c T) bool { return a.accept(c.String()) })
	if i < 0 {
		a.unsupported(option+" "+syntax.Printable([]byte(a.next(option))), fmt.Sprint("use one of ", choices))
	}
	return choices[max(i, 0)]
}

// flag is an option without a value.
type flag struct {
	name    string
	set     *bool
	allowed bool
}

// acceptFlag consumes the next argument if it names one of the allowed flags, sets that flag, and reports whether it
// did.
func (a *arguments) acceptFlag(flags []flag) bool {
	for _, f := range flags {
		if f.allowed && a.accept(f.name) {
			*f.set = true
			return true
		}
	}
	return false
}

// flags returns the valueless options of FT.CREATE for the whole index, each with a pointer to its field. Parsing and
// formatting share this table.
func (ix *Index) flags() []flag {
	return []flag{
		{"NOFREQS", &ix.NoFrequencies, true},
		{"NOFIELDS", &ix.NoFields, true},
		{"NOOFFSETS", &ix.NoOffsets, true},
		{"NOHL", &ix.NoHighlight, true},
		{"MAXTEXTFIELDS", &ix.MaxTextFields, true},
	}
}

// flags returns the valueless options of a field, each with a pointer to its value and whether the field allows it.
// Parsing and formatting share this table. Its order is one that Redis's FT.CREATE accepts.
func (f *Field) flags() []flag {
	return []flag{
		{"CASESENSITIVE", &f.CaseSensitive, f.Type == Tag},
		{"NOSTEM", &f.NoStem, f.Type == Text},
		{"WITHSUFFIXTRIE", &f.SuffixTrie, f.Type == Text || f.Type == Tag},
		{"INDEXEMPTY", &f.IndexEmpty, f.Type == Text || f.Type == Tag},
		{"INDEXMISSING", &f.IndexMissing, true},
		{"SORTABLE", &f.Sortable, f.Type != Vector},
		{"UNF", &f.Unnormalized, f.Sortable},
		{"NOINDEX", &f.NoIndex, f.Type != Vector},
	}
}
