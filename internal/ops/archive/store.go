package archive

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// Store keeps objects under names such as "a/b/c". Implementations are a directory and S3's protocol.
type Store interface {
	// Put stores an object: whole or not at all. It replaces one of the same name. After an error either may be there.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an object. The error wraps [ErrNoObject] if there is none.
	Get(ctx context.Context, name string) ([]byte, error)
	// List calls visit for each object whose name begins with prefix and is greater than after, by ascending names,
	// until visit returns false.
	List(ctx context.Context, prefix, after string, visit func(name string, size int64) bool) error
	// Delete removes an object. It is no error if there is none.
	Delete(ctx context.Context, name string) error
}

// ErrNoObject says that a store has no object of that name.
var ErrNoObject = errors.New("there is no such object")

// maxObjectBytes bounds an object that is read: the largest body, which may not compress, and its frame.
const maxObjectBytes = MaxBodyBytes + MaxBodyBytes/128 + 4096

// OpenStore opens the store at a URL, without contacting it: see [ParseLocation].
func OpenStore(url string) (Store, error) {
	l, err := ParseLocation(url)
	if err != nil {
		return nil, err
	}
	return l.Open()
}

// Open opens the store at the location, without contacting it.
func (l Location) Open() (Store, error) {
	if l.Directory != "" {
		return NewDirectory(l.Directory), nil
	}
	return newS3(l)
}

// checkName rejects object names that could escape a store's directory, or that a store may normalize: those with an
// empty segment, a segment that begins with a dot, a backslash or a NUL.
func checkName(name string) error {
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || part[0] == '.' || strings.ContainsAny(part, "\\\x00") {
			return fmt.Errorf("%q cannot be the name of an object", name)
		}
	}
	return nil
}
