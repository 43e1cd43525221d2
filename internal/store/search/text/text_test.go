package text

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func tokenize(t *Tokenizer, text string) string {
	t.Position = 0
	var out []string
	for _, token := range t.Append(nil, []byte(text), true, false) {
		out = append(out, fmt.Sprint(token.Position, ":", strings.Replace(token.Term, StemMarker, "+", 1)))
	}
	return strings.Join(out, " ")
}

func TestTokens(t *testing.T) {
	tokenizer := &Tokenizer{Language: English}
	for _, c := range []struct{ text, want string }{
		{"The Foxes are RUNNING!", "1:foxes 1:+fox 2:running 2:+run"},
		{"x-y x_y x.5", "1:x 2:y 3:x_y 4:x 5:5"},
		{`x\-z x\ z x\\ z x\z q\`, `1:x-z 2:x z 3:x\ 4:z 5:xz 6:q`},
		{"one\ntwo\r\n\x01six", "1:one 2:two 3:six"},
		{"ÄRGER ΟΔΟΣ οδος 中文 \xff\xfe", "1:ärger 2:οδοσ 3:οδοσ 4:中文 5:\xff\xfe"},
		{" ,; ", ""},
	} {
		for range 2 { // The second pass uses the cache.
			if got := tokenize(tokenizer, c.text); got != c.want {
				t.Errorf("%q: got %q, want %q", c.text, got, c.want)
			}
		}
	}
}

func TestRulesDiffer(t *testing.T) {
	for _, c := range []struct{ text, ascii, unicode string }{
		{"“Up” l’an", "1:“up” 2:l’an", "1:up 2:l"},
		{"x\u00a0y\u200bz", "1:x\u00a0y\u200bz", "1:x 2:y 3:z"},
		{"北京，上海。", "1:北京，上海。", "1:北京 2:上海"},
		{"x‿z 5€ \xe2\x80 —", "1:x‿z 2:5€ 3:\xe2\x80 4:—", "1:x‿z 2:5€ 3:\xe2\x80"},
		{"İL Fuß", "1:il 2:fuß", "1:i\u0307l 2:fuß"},
	} {
		for rules, want := range map[Rules]string{0: c.ascii, ASCIIRules: c.ascii, UnicodeRules: c.unicode} {
			if got := tokenize(&Tokenizer{Rules: rules, Language: English}, c.text); got != want {
				t.Errorf("%q under rules %d: got %q, want %q", c.text, rules, got, want)
			}
		}
	}
	for text, want := range map[string]string{"Fuß": "fuss", "ΟΔΟΣ": "οδοσ", "A\xffß": "a\xffß", "Up": "up"} {
		if got := UnicodeRules.AppendSortKey([]byte("-"), []byte(text)); string(got) != "-"+want {
			t.Errorf("the sort key of %q: got %q, want %q", text, got[1:], want)
		}
	}
}

func TestCacheFollowsLanguageAndIsBounded(t *testing.T) {
	tokenizer := &Tokenizer{Language: English}
	tokenize(tokenizer, "Häuser")
	tokenizer.Language = "german"
	if got, want := tokenize(tokenizer, "Häuser"), "1:häuser 1:+haus"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for i := range 2 * maxCachedWords {
		tokenize(tokenizer, fmt.Sprint(i, "x"))
	}
	if len(tokenizer.cache) > maxCachedWords {
		t.Errorf("the cache has %d words", len(tokenizer.cache))
	}
}

func TestStopwords(t *testing.T) {
	if !slices.IsSorted(defaultStopwords) {
		t.Error("the default list is not sorted")
	}
	if NewStopwords(ASCIIRules, nil).Contains("the") || !NewStopwords(ASCIIRules, []string{"z", "Der"}).Contains("der") {
		t.Error("a custom list does not replace the default")
	}
}

func TestLongTermsStayDistinct(t *testing.T) {
	long := strings.Repeat("x", 10*MaxTermBytes)
	if a, b := Shorten(long+"a"), Shorten(long+"b"); a == b || len(a) > 2*MaxTermBytes {
		t.Errorf("got %d bytes; equal: %t", len(a), a == b)
	}
}

func TestPhonetic(t *testing.T) {
	for want, words := range map[string]string{
		"JN": "jon john", "SM0": "smith smyth", "STFN": "stephen steven", "K0RN": "catherine kathryn",
		"NT": "knight night nite", "FLKS": "felix phelix", "RT": "write right", "LF": "laugh", "TMS": "thomas tomas",
		"MKL": "michael mikael", "JFR": "geoffrey jeffrey", "ARK": "eric erik", "": "123 中文",
	} {
		for word := range strings.FieldsSeq(words) {
			if got := Phonetic(word); got != want {
				t.Errorf("%s: got %q, want %q", word, got, want)
			}
		}
	}
}

// A stemmer that panicked or looped would stop the indexing of a shard.
func TestStemmersAcceptAnyWord(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	alphabets := []string{"aeiouyslnrtdgmk'äéıüßñ#", "аеиоыяйвлнстьa", "اوينلهتةمكفبـًَ", "கஙதனமயளாிுை்அஎ", "aes中😀é"}
	for range 5000 {
		letters, word := []rune(alphabets[random.IntN(len(alphabets))]), ""
		for range 1 + random.IntN(9) {
			word += string(letters[random.IntN(len(letters))])
		}
		for language := range stemmers {
			if language.Stem(word) == "" {
				t.Fatalf("%q has an empty stem in %s", word, language)
			}
		}
		if code := Phonetic(word); len(code) > maxCodeBytes {
			t.Fatalf("%q has the code %q", word, code)
		}
	}
}
