package rdb

// Type is the type of a value.
type Type uint8

// The types. Their numbers are stored nowhere.
const (
	String Type = iota
	List
	Set
	Hash
	SortedSet
	StreamType
	ModuleType
)

// elementsPerItem is how many elements of a value form one element of the collection, such as a field and its value.
var elementsPerItem = [...]int{List: 1, Set: 1, Hash: 2, SortedSet: 2}

// Value is a decoded value.
type Value struct {
	Type Type
	// Text is that of a string.
	Text []byte
	// Elements are those of a list or a set, each field of a hash and its value, or each member of a sorted set and its
	// score as text. There is at least one element.
	Elements [][]byte
	// Times are the expiries of the fields of a hash, in milliseconds since 1970; 0 means never. Times is nil if no
	// field expires.
	Times []int64
	// Stream is that of a StreamType.
	Stream *Stream
	// Module and ModuleVersion are the name and the encoding version of a ModuleType. Its Elements are the strings
	// that the module has saved.
	Module        string
	ModuleVersion int
	// Filter replaces the Elements of a [FilterModule].
	Filter *Filter
	// Lost describes any content of the input that the Value cannot hold. It is usually empty.
	Lost string
}

// MaxFieldExpiry is the latest expiry of a field, in milliseconds since 1970: Redis's limit, in the year 4199.
const MaxFieldExpiry = 1<<46 - 1

// extractFieldExpiries converts the Elements of a hash with expiring fields from (field, value, expiry time) triples,
// as the decoders return them, to (field, value) pairs, and puts the times in Times. It returns false if a triple is
// incomplete or a time is not an integer from 0 to MaxFieldExpiry; v is then unusable.
func (v *Value) extractFieldExpiries() bool {
	if len(v.Elements)%3 != 0 {
		return false
	}
	// Compact in place: each step reads three elements and writes two, so it never overwrites one that is still unread.
	pairs := v.Elements[:0]
	v.Times = make([]int64, 0, len(v.Elements)/3)
	for i := 0; i < len(v.Elements); i += 3 {
		at, ok := parseInt(v.Elements[i+2])
		if !ok || at < 0 || at > MaxFieldExpiry {
			return false
		}
		pairs, v.Times = append(pairs, v.Elements[i], v.Elements[i+1]), append(v.Times, at)
	}
	v.Elements = pairs
	return true
}

// Expire drops the fields of a decoded hash that have expired by now, in milliseconds since 1970. It reports whether no
// field is left, in which case the key must not be created. Values without expiring fields are unchanged.
func (v *Value) Expire(now int64) bool {
	if v.Times == nil {
		return false
	}
	pairs, times := v.Elements[:0], v.Times[:0]
	for i, at := range v.Times {
		if at == 0 || at > now {
			pairs, times = append(pairs, v.Elements[2*i], v.Elements[2*i+1]), append(times, at)
		}
	}
	v.Elements, v.Times = pairs, times
	return len(pairs) == 0
}

// HasDistinctNames reports whether a set, hash or sorted set has no member or field twice. RESTORE requires that of a
// payload. Each item of v.Elements begins with its name.
func (v *Value) HasDistinctNames() bool {
	together := elementsPerItem[v.Type]
	seen := make(map[string]bool, len(v.Elements)/together)
	for i := 0; i < len(v.Elements); i += together {
		seen[string(v.Elements[i])] = true
	}
	return len(seen)*together == len(v.Elements)
}
