package syntax

import "strings"

// DocumentPath returns a path in a form that JSON.GET cannot mistake for one of its options.
func DocumentPath(path string) string {
	switch strings.ToLower(path) {
	case "format", "indent", "newline", "noescape", "space":
		return "." + path
	}
	return path
}
