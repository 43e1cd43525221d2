//go:build !linux

package privileges

// Possible reports whether the process can become user [ID]. The container images exist only for Linux.
func Possible() bool { return false }

// Early reports whether [Drop] must precede all use of a directory or file.
func Early(string) bool { return false }

// Unreadable reports whether the permissions of a file exclude user [ID].
func Unreadable(string) bool { return false }

// HandOver does nothing on this platform.
func HandOver(string, ...string) {}

// Drop does nothing on this platform.
func Drop(data string, _ ...string) (string, error) { return data, nil }
