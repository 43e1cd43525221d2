//go:build !linux

package privileges

// Possible reports whether the process can become user [ID]. The container images exist only for Linux.
func Possible() bool { return false }

// Early reports whether [Drop] must precede all use of a directory or file.
func Early(string) bool { return false }

// Group returns the group of the server.
func Group(...string) int { return ID }

// Unreadable reports whether the permissions of a file exclude user [ID].
func Unreadable(string) bool { return false }

// HandOver does nothing on this platform.
func HandOver(int, string, ...string) {}

// Drop does nothing on this platform.
func Drop(_ int, data string, _ ...string) (string, error) { return data, nil }
