package command

import "github.com/katakv/katakv"

// keyPositions says which arguments of a command are keys: n keys from position first on, one every step arguments. If
// separate is not zero, the argument there is a key too, and comes first, such as the target of ZUNIONSTORE.
type keyPositions struct{ separate, first, n, step int }

// keyPositions returns the positions of the keys in args, which must have passed [Spec.Check].
func (s *Spec) keyPositions(args [][]byte) keyPositions {
	switch {
	case s.onlyKey > 0:
		return keyPositions{first: s.onlyKey, n: 1, step: 1}
	case s.findKeys != nil:
		return s.findKeys(args)
	case s.CountAt > 0:
		return s.countedKeys(args)
	case s.StreamsAt > 0:
		return streamReadKeys(args)
	case s.FirstKey == 0:
		return keyPositions{}
	}
	last := s.LastKey
	if last < 0 {
		last += len(args)
	}
	return keyPositions{first: s.FirstKey, n: (last-s.FirstKey)/s.Step + 1, step: s.Step}
}

// count returns the number of keys.
func (p *keyPositions) count() int {
	if p.separate > 0 {
		return 1 + p.n
	}
	return p.n
}

// at returns the position of the i-th key in the arguments.
func (p *keyPositions) at(i int) int {
	if p.separate > 0 {
		if i == 0 {
			return p.separate
		}
		i--
	}
	return p.first + i*p.step
}

// contains reports whether the argument at a position is a key.
func (p *keyPositions) contains(arg int) bool {
	return arg == p.separate && arg > 0 || p.n > 0 && arg >= p.first && arg < p.first+p.n*p.step &&
		(p.step == 1 || (arg-p.first)%p.step == 0)
}

// countedKeys returns the positions of the keys of a command with a CountAt. There are none if the number is invalid.
func (s *Spec) countedKeys(args [][]byte) keyPositions {
	n, ok := ParseInt(args[s.CountAt])
	if !ok || n < 1 || n > int64((len(args)-s.CountAt-1)/s.CountStep()) {
		return keyPositions{}
	}
	return keyPositions{separate: s.FirstKey, first: s.CountAt + 1, n: int(n), step: s.CountStep()}
}

// CountStep returns the distance between the keys that follow the argument at CountAt.
func (s *Spec) CountStep() int {
	if s.countsPairs {
		return 2
	}
	return 1
}

var (
	errNumKeys = katakv.Errorf(katakv.CodeInvalid, "numkeys should be greater than 0")
	// errWrongType is returned for a key whose value has another type than the command needs.
	errWrongType = katakv.Errorf(katakv.CodeWrongType, "Operation against a key holding the wrong kind of value")
)

// takeCountedKeys returns the keys after the argument args[at], which is their number, and the arguments after them.
func takeCountedKeys(args [][]byte, at int) (keys, rest [][]byte, err *katakv.Error) {
	n, ok := ParseInt(args[at])
	rest = args[at+1:]
	switch {
	case !ok || n < 1:
		return nil, nil, errNumKeys
	case n > int64(len(rest)):
		return nil, nil, errSyntax
	}
	return rest[:n], rest[n:], nil
}

// HasKeys reports whether the command may have keys.
func (s *Spec) HasKeys() bool { return s.FirstKey > 0 || s.CountAt > 0 || s.StreamsAt > 0 }

// Movable reports whether FirstKey, LastKey and Step are not enough to find all keys, as Redis's flag movablekeys does.
func (s *Spec) Movable() bool { return s.findKeys != nil || s.CountAt > 0 || s.StreamsAt > 0 }
