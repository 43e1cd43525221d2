package access

import "github.com/katakv/katakv/internal/store/command"

// SeesKey reports whether one of the user's key patterns allows reading a key, whatever commands the user may run.
func (u *User) SeesKey(key []byte) bool {
	for i := range u.selectors {
		if u.selectors[i].allowsKey(key, command.NeedsRead) {
			return true
		}
	}
	return false
}

// SeesAllKeys reports whether SeesKey is true of every key.
func (u *User) SeesAllKeys() bool {
	for i := range u.selectors {
		if u.selectors[i].readsAll() {
			return true
		}
	}
	return false
}
