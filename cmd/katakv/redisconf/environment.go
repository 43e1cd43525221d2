package redisconf

// Environment is what affects a configuration besides its arguments.
type Environment struct {
	// HasPeers is set if the server has a peer list.
	HasPeers bool
	// IgnoreDirectives names unknown directives that do not stop the start, separated by commas or spaces.
	IgnoreDirectives string
	// Stack is nil unless the server may replace Redis Stack, or one of Bitnami's images.
	Stack *Stack
}
