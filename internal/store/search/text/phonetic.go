package text

import "strings"

// maxCodeBytes is the length of a Double Metaphone code.
const maxCodeBytes = 4

// sounds lists, by first letter, rules of the form before/letters/after/code. The first rule that fits consumes its
// letters. In the contexts, # is an end of the word, V is a vowel, and E is e, i or y. A letter without a fitting rule
// is silent.
var sounds = func() (rules [256][][]string) {
	for rule := range strings.FieldsSeq(`
		#/a//A #/e//A #/i//A #/o//A #/u//A #/y//A
		um/b/#/ /bb//P /b//P
		/ch/r/K /ch/l/K /ch/n/K /ch/t/K /ch/s/K /ch/ae/K #/ch/arac/K #/ch/em/K #/ch/or/K /ch//X
		/cia//X /cz//S /cc/ia/X /cc/h/K m/cc//K /cc/E/KS /cc//K /ck//K /cq//K /cg//K /c/E/S /c//K /ç//S
		/dg/E/J /dt//T /dd//T /d//T /ff//F /f//F
		#/g/n/ #/gh//K lau/gh//F cou/gh//F rou/gh/#/F tou/gh//F nou/gh//F u/gh// i/gh// /gh//K /gg//K
		#/g/il/K #/g/ib/K /g/et/K /g/er/K /g/E/J /g//K
		#/h/V/H V/h/V/H #/j/ose#/H /jj//J /j//J #/k/n/ /kk//K /k//K /ll//L /l//L /mm//M /m//M /nn//N /n//N /ñ//N
		#/p/n/ #/p/s/ /ph//F /pp//P /pb//P /p//P /qq//K /q//K /rr//R /r//R
		i/s/l/ /sch/oo/SK /sch/em/SK /sch/ed/SK /sch//X /sh//X /sc/E/S /ss//S /sz//S /s//S
		/t/ion/X /t/ia/X /tch//X /th/om/T /th/am/T /tth//0 /th//0 /tt//T /td//T /t//T /vv//F /v//F
		#/w/V/A #/wh//A #/x//S au/x/#/ /xc//KS /xx//KS /x//KS /zh//J /zz//S /z//S`) {
		parts := strings.Split(rule, "/")
		rules[parts[1][0]] = append(rules[parts[1][0]], parts)
	}
	return rules
}()

// Phonetic returns the code by which PHONETIC fields match lower-case words that sound alike in English. The code has
// no [PhoneticMarker], and may be empty. It approximates the primary code of Double Metaphone, without most exceptions
// for names from other languages.
func Phonetic(word string) string {
	if !isNatural(word) {
		return ""
	}
	// The rules match # as the start or end of the word. At each letter, the first rule that fits applies.
	word = "#" + word + "#"
	var code []byte
	for i := 1; i < len(word) && len(code) < maxCodeBytes; i++ {
		for _, rule := range sounds[word[i]] {
			before, letters, after := rule[0], rule[1], rule[2]
			if fits(word, i, letters) && fits(word, i-len(before), before) && fits(word, i+len(letters), after) {
				code = append(code, rule[3]...)
				i += len(letters) - 1
				break
			}
		}
	}
	return string(code[:min(len(code), maxCodeBytes)])
}

// fits reports whether a part of a phonetic rule matches word at an offset. V stands for any vowel, E for e, i or y,
// and anything else is literal text.
func fits(word string, at int, context string) bool {
	switch context {
	case "V":
		return strings.IndexByte("aeiouy", word[at]) >= 0
	case "E":
		return strings.IndexByte("eiy", word[at]) >= 0
	}
	return at >= 0 && strings.HasPrefix(word[at:], context)
}
