package script

import (
	"sync" // allowed in this pure package because a reused state behaves exactly like a new one

	"github.com/katakv/katakv/internal/store/lua"
)

// States is a pool of interpreter states. It is safe for concurrent use.
type States struct {
	Limits lua.Limits
	// StringMethods is the metatable of strings. It must be frozen.
	StringMethods *lua.Table

	pool sync.Pool
}

// Get returns a state without globals.
func (p *States) Get() *lua.State {
	if s, ok := p.pool.Get().(*lua.State); ok {
		return s
	}
	return lua.New(p.Limits, nil, p.StringMethods)
}

// Put returns a state to the pool. The Lua values of its runs must not be used afterwards.
func (p *States) Put(s *lua.State) {
	s.Reset(p.Limits, nil, p.StringMethods)
	p.pool.Put(s)
}
