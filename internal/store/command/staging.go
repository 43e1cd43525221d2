package command

// StagingPrefix begins the name of a staging key: a temporary key in which an import, a standby or MIGRATE assembles a
// large value, and which it then renames to the real key.
//
// A staging key is stored, replicated and archived like any other key, and expires if its writer stops. It is left out
// of listings, key counts, keyspace events and the change feed. The NUL byte keeps the prefix apart from users' keys.
const StagingPrefix = "\x00katakv:staging:"

// IsStaging reports whether key is the name of a staging key.
func IsStaging[Name string | []byte](key Name) bool {
	return len(key) >= len(StagingPrefix) && key[0] == 0 && string(key[:len(StagingPrefix)]) == StagingPrefix
}
