package txn

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Predicate is a condition on a key that names no revision: [Present], or an operator followed by its operand, such as
// ">=30". Clients write it in this form too.
type Predicate string

// Present holds if the key exists.
const Present Predicate = "PRESENT"

// The operators compare the value of a string, and hold for no other type. An absent key equals no value, and is the
// number 0, as for INCRBY.
const (
	Equal    = "="
	NotEqual = "!="
	AtLeast  = ">="
	AtMost   = "<="
)

const (
	// maxOperandBytes keeps a condition on a value as cheap as the watch of a key: it is logged with each prepare, and
	// needs no memory of its own. A revision stands for a value of any size.
	maxOperandBytes = katakv.MaxKeyBytes
	// maxIntegerBytes is the length of the lowest 64-bit integer.
	maxIntegerBytes = len("-9223372036854775808")
)

var errLargeOperand = katakv.Errorf(katakv.CodeTooLarge,
	"a condition compares at most %d KiB: name the revision of a larger value", maxOperandBytes>>10)

// ParsePredicate parses a word. If the word is not meant as a predicate, the result is empty, without an error.
func ParsePredicate(word []byte) (Predicate, *katakv.Error) {
	if syntax.EqualFold(word, "present") {
		return Present, nil
	}
	for _, operator := range [...]string{Equal, NotEqual, AtLeast, AtMost} {
		if operand, found := bytes.CutPrefix(word, []byte(operator)); found {
			return Compare(operator, operand)
		}
	}
	return "", nil
}

// Compare returns the predicate that compares the value of a key with an operand.
func Compare(operator string, operand []byte) (Predicate, *katakv.Error) {
	_, isInteger := syntax.ParseInt(operand)
	needsInteger := operator == AtLeast || operator == AtMost
	switch {
	case len(operand) > maxOperandBytes:
		return "", errLargeOperand
	case needsInteger && !isInteger:
		return "", syntax.Invalidf("%s needs a 64-bit integer, not %q", operator, syntax.Printable(operand))
	}
	return Predicate(operator + string(operand)), nil
}

// ReadsValue reports whether the predicate reveals something about the value, and so needs the permission to read it.
func (p Predicate) ReadsValue() bool { return p != "" && p != Present }

// Holds reports whether a valid predicate is true for a key, which info describes.
func (p Predicate) Holds(tx command.Tx, key []byte, info command.KeyInfo) bool {
	if p == Present {
		return info.Found()
	}
	if info.Found() && info.Type != command.TypeString {
		return false
	}
	before, operand, _ := strings.Cut(string(p), "=") // which ends every operator
	operator := before + "="
	if operator == Equal || operator == NotEqual {
		isEqual := info.Found() && info.Size == len(operand) && string(tx.Peek(key, 0, info.Size)) == operand
		return isEqual == (operator == Equal)
	}
	number, isInteger := integerOf(tx, key, info)
	bound, _ := strconv.ParseInt(operand, 10, 64)
	if operator == AtLeast {
		return isInteger && number >= bound
	}
	return isInteger && number <= bound
}

// integerOf returns the number that an absent key or a string stands for.
func integerOf(tx command.Tx, key []byte, info command.KeyInfo) (number int64, ok bool) {
	switch {
	case !info.Found():
		return 0, true
	case info.Size > maxIntegerBytes:
		return 0, false
	}
	return syntax.ParseInt(tx.Peek(key, 0, info.Size))
}
