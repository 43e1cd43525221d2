package requestid

import (
	"bytes"
	"strconv"
)

const (
	prefix    = "~seq~"
	separator = '~'

	// MinNameBytes is the shortest name of a sequence: enough for a random name to be unique.
	MinNameBytes = 16
	// maxNameBytes is short enough that the prefix, the name and any number fit into a request id.
	maxNameBytes = 64
	// maxDigits is the longest number that cannot overflow.
	maxDigits = 19
)

// ID is the id of one request of a sequence. The zero value is no id.
type ID struct {
	name   string
	number uint64
}

// String returns the request id to send.
func (id ID) String() string { return id.format(prefix) }

// Detached returns a unique request id that belongs to no sequence, and therefore stays valid after id is released.
func (id ID) Detached() string { return id.format("") }

func (id ID) format(prefix string) string {
	text := make([]byte, 0, 2*maxNameBytes)
	text = append(append(append(text, prefix...), id.name...), separator)
	return string(strconv.AppendUint(text, id.number, 10))
}

// Parse splits a request id of the form "~seq~name~number" into the name of the client's sequence, which aliases id,
// and the number of the request in it. Shards use them to store only the latest reply of each sequence. ok is false for
// any other id, which is then treated as an ordinary request id.
func Parse(id []byte) (name []byte, number uint64, ok bool) {
	rest, ok := bytes.CutPrefix(id, []byte(prefix))
	if !ok {
		return nil, 0, false
	}
	name, digits, _ := bytes.Cut(rest, []byte{separator})
	if len(name) < MinNameBytes || len(name) > maxNameBytes ||
		len(digits) == 0 || len(digits) > maxDigits || digits[0] == '0' { // "07" and "7" must not be the same request
		return nil, 0, false
	}
	for _, digit := range digits {
		if digit < '0' || digit > '9' {
			return nil, 0, false
		}
		number = 10*number + uint64(digit-'0')
	}
	return name, number, true
}
