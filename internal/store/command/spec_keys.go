package command

import "github.com/katakv/katakv/internal/store/syntax"

// KeyPositions says which arguments of a command are keys: N keys, starting at position First, one every Step
// arguments. If Separate is not zero, the argument there is a key too, and comes first, such as the target of
// ZUNIONSTORE.
type KeyPositions struct{ Separate, First, N, Step int }

// keyPositions returns the positions of the keys in args, which must have passed [Spec.CheckArity]. Unless the command
// has its own way to find them, they follow from FirstKey, LastKey and Step, where a negative LastKey counts from the
// end.
func (s *Spec) keyPositions(args [][]byte) KeyPositions {
	switch {
	case s.onlyKey > 0:
		return KeyPositions{First: s.onlyKey, N: 1, Step: 1}
	case s.FindKeys != nil:
		return s.FindKeys(args)
	case s.CountAt > 0:
		return s.countedKeys(args)
	case s.FirstKey == 0:
		return KeyPositions{}
	}
	last := s.LastKey
	if last < 0 {
		last += len(args)
	}
	further := last - s.FirstKey
	if s.Step > 1 {
		further /= s.Step
	}
	return KeyPositions{First: s.FirstKey, N: further + 1, Step: s.Step}
}

// count returns the number of keys.
func (p *KeyPositions) count() int {
	if p.Separate > 0 {
		return 1 + p.N
	}
	return p.N
}

// at returns the position of the i-th key in the arguments.
func (p *KeyPositions) at(i int) int {
	if p.Separate > 0 {
		if i == 0 {
			return p.Separate
		}
		i--
	}
	return p.First + i*p.Step
}

// contains reports whether the argument at a position is a key.
func (p *KeyPositions) contains(arg int) bool {
	return arg == p.Separate && arg > 0 || p.N > 0 && arg >= p.First && arg < p.First+p.N*p.Step &&
		(p.Step == 1 || (arg-p.First)%p.Step == 0)
}

// countedKeys returns the positions of the keys of a command with a CountAt. There are none if the number is invalid.
func (s *Spec) countedKeys(args [][]byte) KeyPositions {
	n, ok := syntax.ParseInt(args[s.CountAt])
	// This runs for each use of a key, and a division would take most of its time.
	if rest := len(args) - s.CountAt - 1; !ok || n < 1 || n > int64(rest) || int(n)*s.CountStep() > rest {
		return KeyPositions{}
	}
	return KeyPositions{Separate: s.FirstKey, First: s.CountAt + 1, N: int(n), Step: s.CountStep()}
}

// CountStep returns the distance between the keys that follow the argument at CountAt.
func (s *Spec) CountStep() int {
	if s.CountsPairs {
		return 2
	}
	return 1
}

// HasKeys reports whether the command may have keys.
func (s *Spec) HasKeys() bool { return s.FirstKey > 0 || s.CountAt > 0 || s.StreamsAt > 0 }

// Movable reports whether FirstKey, LastKey and Step are not enough to find all keys, as Redis's flag movablekeys does.
func (s *Spec) Movable() bool { return s.FindKeys != nil || s.CountAt > 0 }

// Keys returns the arguments that are keys; for a prefix such as KATA ONCE, those of the inner command. args must have
// passed [Spec.CheckArity]. The result aliases args if the keys are adjacent; otherwise it is allocated.
func (s *Spec) Keys(args [][]byte) [][]byte {
	if !s.HasKeys() || len(args) <= s.FirstKey {
		return nil
	}
	if s.CommandAt > 0 {
		inner, err := Resolve(args[s.CommandAt:])
		if err != nil {
			return nil
		}
		return inner.Keys(args[s.CommandAt:])
	}
	p := s.keyPositions(args)
	if p.Separate == 0 && p.Step == 1 {
		return args[p.First : p.First+p.N]
	}
	var keys [][]byte
	for i := range p.count() {
		keys = append(keys, args[p.at(i)])
	}
	return keys
}
