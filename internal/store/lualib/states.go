package lualib

import (
	"sync" // allowed in this pure package because a reused state behaves exactly like a new one

	"github.com/katakv/katakv/internal/store/lua"
)

// States is a pool of interpreter states, each with a Run in which the caller keeps memory between scripts. It is safe
// for concurrent use.
type States[Run any] struct {
	Limits lua.Limits
	// StringMethods is the metatable of strings. It must be frozen.
	StringMethods *lua.Table

	pool sync.Pool
}

// Pooled is an element of [States].
type Pooled[Run any] struct {
	State *lua.State
	Run   Run
}

// Get returns a state without globals.
func (p *States[Run]) Get() *Pooled[Run] {
	if s, ok := p.pool.Get().(*Pooled[Run]); ok {
		return s
	}
	return &Pooled[Run]{State: lua.New(p.Limits, nil, p.StringMethods)}
}

// Put returns a state to the pool. The Lua values of its runs must not be used afterwards.
func (p *States[Run]) Put(s *Pooled[Run]) {
	s.State.Reset(p.Limits, nil, p.StringMethods)
	p.pool.Put(s)
}
